import { useState } from 'preact/hooks'
import { readKey, utf8, writtenKey } from '../data/bytes.js'
import { writeKey } from '../data/gateway.js'
import { fieldsOf } from './fields.js'
import { hrefOf } from './route.js'

export function NewKey({ prefix, written }: { prefix: string; written: () => void }) {
  const [problem, setProblem] = useState('')
  const save = async (form: HTMLFormElement): Promise<void> => {
    const field = fieldsOf(form)
    const key = readKey(field('key'))
    try {
      if (!(await writeKey(key, utf8(field('value')), 0))) {
        setProblem('There is such a key already.')
        return
      }
    } catch (error) {
      setProblem((error as Error).message)
      return
    }
    location.hash = hrefOf('keys', { prefix, key: writtenKey(key) })
    written()
  }
  return (
    <form
      class="detail"
      onSubmit={event => {
        event.preventDefault()
        void save(event.currentTarget)
      }}
    >
      <h2>New key</h2>
      <label>
        Key
        <input name="key" defaultValue={prefix} required spellcheck={false} autocapitalize="none" />
      </label>
      <label>
        Value
        <textarea name="value" rows={8} spellcheck={false} />
      </label>
      {problem !== '' && (
        <p role="alert" class="problem">
          {problem}
        </p>
      )}
      <p class="buttons">
        <a href={hrefOf('keys', { prefix })}>Cancel</a>
        <button>Save</button>
      </p>
    </form>
  )
}
