import { useId, useState } from 'preact/hooks'
import { bytesText } from '../data/format.js'
import { formsOf, shownAs, type Form } from '../data/values.js'

const NAMES: Readonly<Record<Form, string>> = { text: 'Text', json: 'JSON', hex: 'Hex' }

/** Always text, whatever it is: nothing in a value is taken for a part of the page. */
export function Value({ value }: { value: Uint8Array }) {
  const forms = formsOf(value)
  const [wanted, setWanted] = useState<Form | null>(null)
  const group = useId()
  const form = wanted !== null && forms.includes(wanted) ? wanted : forms[0]!
  const { text, note } = shownAs(value, form)
  return (
    <div class="value">
      <fieldset>
        <legend>Show as</legend>
        {forms.map(each => (
          <label key={each}>
            <input type="radio" name={group} checked={each === form} onChange={() => setWanted(each)} />
            {NAMES[each]}
          </label>
        ))}
        <span>{bytesText(value.length)}</span>
      </fieldset>
      {value.length === 0 ? <p>The value is empty.</p> : <pre tabIndex={0}>{text}</pre>}
      {note !== '' && <p>{note}</p>}
    </div>
  )
}
