import { useState } from 'preact/hooks'
import { bytesText, countText, counted } from '../data/format.js'
import { matchingShards, operationText, shardRowsOf } from '../data/shards.js'
import type { ViewProps } from './app.js'
import { Rows } from './rows.js'
import { SignIcon } from './signs.js'

const COLUMNS = ['Shard', 'From', 'Up to', 'Leader', 'Replicas', 'Behind', 'Size', '']

export function Shards({ watched: { report } }: ViewProps) {
  const [words, setWords] = useState('')
  if (report === null) return null
  const all = shardRowsOf(report)
  const shown = matchingShards(all, words)
  if (all.length === 0) return <p>This member cannot list the shards right now.</p>
  return (
    <>
      <div class="controls">
        <label>
          Find{' '}
          <input
            type="search"
            value={words}
            placeholder="id, key, leader, split"
            onInput={event => setWords(event.currentTarget.value)}
          />
        </label>
        <span role="status">
          {shown.length === all.length
            ? counted(all.length, 'shard')
            : `${countText(shown.length)} of ${counted(all.length, 'shard')}`}
        </span>
      </div>
      <Rows
        label="Shards"
        columns={COLUMNS}
        items={shown}
        keyOf={({ id }) => String(id)}
        cells={({ id, from, to, leader, replicas, lag, dataBytes, operation }) => [
          id,
          from === '' ? 'the first key' : <code title={from}>{from}</code>,
          to === null ? 'the last key' : <code title={to}>{to}</code>,
          leader || (
            <>
              <SignIcon sign="error" /> none
            </>
          ),
          replicas.join(', '),
          countText(lag),
          dataBytes === 0 ? '' : bytesText(dataBytes),
          operationText(operation),
        ]}
      />
    </>
  )
}
