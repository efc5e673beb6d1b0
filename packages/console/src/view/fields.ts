/** What stands in the text fields of a form, by their names; '' for one that is not there. */
export function fieldsOf(form: HTMLFormElement): (name: string) => string {
  const fields = new FormData(form)
  return name => {
    const value = fields.get(name)
    return typeof value === 'string' ? value : ''
  }
}
