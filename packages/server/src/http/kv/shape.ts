import { MalformedError } from '@kvorum/model'
import type { JsonRecord } from '@kvorum/protocol'
import { milliseconds } from '../../config/duration.js'

/** What is expected at one place of a request: `read` takes it as it came, `schema` tells people and programs. */
export interface Shape<Value> {
  readonly schema: JsonRecord
  /** It may be left out; `read` is then given undefined. */
  readonly optional: boolean
  /** Throws MalformedError, which says where. */
  readonly read: (found: unknown, where: string) => Value
}

export type Fields = Readonly<Record<string, Shape<unknown>>>
export type ValueOf<Of extends Shape<unknown>> = ReturnType<Of['read']>
export type ValuesOf<Of extends Fields> = { readonly [Name in keyof Of]: ValueOf<Of[Name]> }

const shape = <Value>(schema: JsonRecord, read: Shape<Value>['read']): Shape<Value> => ({
  schema,
  optional: false,
  read,
})

const wrong = (where: string, expected: string): MalformedError =>
  new MalformedError(`${where} must be ${expected}`)

/** A query has numbers as text, and so may JSON. */
export const whole = (min: number, max: number): Shape<number> =>
  shape({ type: 'integer', minimum: min, maximum: max }, (found, where) => {
    const value = typeof found === 'string' && /^\d{1,16}$/.test(found) ? Number(found) : found
    if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < min || value > max)
      throw wrong(where, `a whole number from ${min} to ${max}`)
    return value
  })

/** In a query its name is enough. */
export const flag: Shape<boolean> = {
  ...shape({ type: 'boolean' }, (found, where) => {
    if (found === undefined || found === false || found === 'false') return false
    if (found === true || found === '' || found === 'true') return true
    throw wrong(where, 'true or false')
  }),
  optional: true,
}

export const choice = <Name extends string>(...names: readonly Name[]): Shape<Name> =>
  shape({ type: 'string', enum: names }, (found, where) => {
    const name = names.find(each => each === found)
    if (name === undefined) throw wrong(where, `one of ${names.join(' ')}`)
    return name
  })

export const text = (pattern: RegExp, expected: string): Shape<string> =>
  shape({ type: 'string', pattern: pattern.source }, (found, where) => {
    if (typeof found !== 'string' || !pattern.test(found)) throw wrong(where, expected)
    return found
  })

/** As Go writes times, or in seconds. In milliseconds. */
export const time: Shape<number> = shape(
  { type: 'string', pattern: '^([0-9.]+|([0-9.]+(ns|us|ms|s|m|h))+)$' },
  (found, where) => {
    const written = String(found).trim().toLowerCase()
    const ms = milliseconds(/^[0-9.]+$/.test(written) ? `${written}s` : written)
    if (!Number.isSafeInteger(ms)) throw wrong(where, 'a duration such as 500ms or 2s')
    return ms
  },
)

export const list = <Value>(item: Shape<Value>): Shape<readonly Value[]> =>
  shape({ type: 'array', items: item.schema }, (found, where) => {
    if (!Array.isArray(found)) throw wrong(where, 'a list')
    return found.map((each, at) => item.read(each, `${where}[${at}]`))
  })

/** Without anything in its place it is `otherwise`. */
export const optional = <Value, const Otherwise>(
  of: Shape<Value>,
  otherwise: Otherwise,
): Shape<Value | Otherwise> => ({
  schema:
    otherwise === null || typeof otherwise === 'object'
      ? of.schema
      : { ...of.schema, default: of.schema.type === 'string' ? String(otherwise) : (otherwise as never) },
  optional: true,
  read: (found, where) => (found === undefined ? otherwise : of.read(found, where)),
})

export const described = <Value>(of: Shape<Value>, description: string): Shape<Value> => ({
  ...of,
  schema: { ...of.schema, description },
})

/** The name of a field for people: of a query, of a body, or of something in one. */
function fieldOf(where: string, name: string): string {
  if (where === '' || where === '?') return where + name
  return `${where}.${name}`
}

const WHOLES: Readonly<Record<string, string>> = { '': 'the body', '?': 'the query' }

/** These fields and no others: a misspelt name is not to be taken for one that was left out. */
export const record = <Of extends Fields>(fields: Of): Shape<ValuesOf<Of>> => {
  const names = Object.keys(fields)
  const schema = {
    type: 'object',
    properties: Object.fromEntries(names.map(name => [name, fields[name]!.schema])),
    required: names.filter(name => !fields[name]!.optional),
    additionalProperties: false,
  }
  return shape(schema, (found, where) => {
    if (typeof found !== 'object' || found === null || Array.isArray(found))
      throw wrong(WHOLES[where] ?? where, 'an object')
    const unknown = Object.keys(found).find(name => !names.includes(name))
    if (unknown !== undefined)
      throw new MalformedError(
        `${WHOLES[where] ?? where} has an unknown field ${JSON.stringify(unknown)}; ${names.length === 0 ? 'it takes no fields' : `valid fields are ${names.join(', ')}`}`,
      )
    return Object.fromEntries(
      names.map(name => [name, readField(fields[name]!, (found as JsonRecord)[name], fieldOf(where, name))]),
    ) as ValuesOf<Of>
  })
}

function readField(field: Shape<unknown>, found: unknown, where: string): unknown {
  if (found === undefined && !field.optional) throw new MalformedError(`${where} is missing`)
  return field.read(found, where)
}

/** One of several records, told apart by `tag`. */
export const tagged = <Tag extends string, Of extends Readonly<Record<string, Shape<object>>>>(
  tag: Tag,
  kinds: Of,
): Shape<{ [Kind in keyof Of]: ValueOf<Of[Kind]> & { readonly [_ in Tag]: Kind } }[keyof Of]> => {
  const names = Object.keys(kinds)
  const schemas = names.map(name => {
    const { properties, required, ...rest } = kinds[name]!.schema as Record<'properties' | 'required', never>
    const own = { [tag]: { type: 'string', const: name }, ...(properties as object) }
    return { ...rest, properties: own, required: [tag, ...(required as string[])] }
  })
  return shape({ oneOf: schemas }, (found, where) => {
    const { [tag]: kind, ...rest } = (found ?? {}) as Readonly<Record<string, unknown>>
    const name = choice(...names).read(kind, `${where}.${tag}`)
    return { ...kinds[name]!.read(rest, where), [tag]: name } as never
  })
}
