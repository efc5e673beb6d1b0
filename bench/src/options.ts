/** The value of an option of a benchmark. */
export function positive(option: string, text: string): number {
  const value = Number(text)
  if (!(value > 0 && value < Infinity)) throw new Error(`--${option} ${text}: write a number above 0`)
  return value
}
