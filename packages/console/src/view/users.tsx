import type { ComponentChildren } from 'preact'
import { ACCOUNTS_MAX, readAccounts } from '../data/gateway.js'
import { permissionText } from '../data/permissions.js'
import { useLoaded } from './hooks.js'
import { Refused } from './refused.js'

export function Users() {
  const { value, refusal, again } = useLoaded(readAccounts, [])
  if (refusal !== null) return <Refused refusal={refusal} again={again} />
  if (value === null) return <p>Reading…</p>
  const { isOn, users, roles } = value
  return (
    <>
      <p>
        {isOn
          ? 'Authentication is on: clients must log in.'
          : 'Authentication is off: anyone who can reach the cluster has full access.'}
      </p>
      {users.length === 0 && roles.length === 0 && (
        <p>
          There are no users and no roles. <code>kvorum user</code> and <code>kvorum role</code> create them.
        </p>
      )}
      <Table
        head={['User', 'Roles']}
        rows={users.map(({ name, roles: own }) => [name, own.join(', ') || 'none'])}
      />
      <Table
        head={['Role', 'May']}
        rows={roles.map(({ name, permissions }) => [
          name,
          name === 'root'
            ? 'do everything'
            : permissions.map(permissionText).map(text => <div key={text}>{text}</div>),
        ])}
      />
    </>
  )
}

interface TableProps {
  readonly head: readonly string[]
  readonly rows: readonly (readonly [string, ComponentChildren])[]
}

const Table = ({ head, rows }: TableProps) =>
  rows.length === 0 ? null : (
    <div class="scroll">
      <table>
        <thead>
          <tr>
            {head.map(name => (
              <th key={name}>{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(([name, what]) => (
            <tr key={name}>
              <td>{name}</td>
              <td>{what}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length === ACCOUNTS_MAX && <p>These are the first {ACCOUNTS_MAX}.</p>}
    </div>
  )
