/**
 * Messages as etcd's command prints them with `-w json`: 64-bit integers as bare numbers with all their digits,
 * byte strings in base64, defaults left out.
 */
export const toJsonText = (value: unknown): string => jsonText(value, String)

/** The same with ids as text in hexadecimal, as `--hex` has them for members. */
export const toHexIdJsonText = (value: unknown): string => jsonText(value, id => `"${id.toString(16)}"`)

/** Prints the same text and the end of its line in pieces, because all of it may be too long for one string. */
export function printJson(value: unknown, print: (piece: string) => void): void {
  let piece = ''
  emitJson(value, String, text => {
    piece += text
    if (piece.length < PIECE_CHARACTERS) return
    print(piece)
    piece = ''
  })
  print(`${piece}\n`)
}

const PIECE_CHARACTERS = 64 * 1024

type IdText = (id: bigint) => string

function jsonText(value: unknown, idText: IdText): string {
  let whole = ''
  emitJson(value, idText, text => (whole += text))
  return whole
}

function emitJson(value: unknown, idText: IdText, emit: (text: string) => void): void {
  if (value instanceof Uint8Array) return emit(`"${Buffer.from(value).toString('base64')}"`)
  if (typeof value === 'bigint') return emit(idText(value))
  if (typeof value !== 'object' || value === null) return emit(JSON.stringify(value))
  const isList = Array.isArray(value)
  let between = ''
  emit(isList ? '[' : '{')
  for (const [name, field] of Object.entries(value)) {
    if (!isList && isDefault(field)) continue
    emit(isList ? between : `${between}${JSON.stringify(name)}:`)
    emitJson(field, idText, emit)
    between = ','
  }
  emit(isList ? ']' : '}')
}

/** A record whose own fields are printed even where they are defaults. */
export const explicit = (fields: Readonly<Record<string, unknown>>): string =>
  `{${Object.entries(fields)
    .map(([name, field]) => `${JSON.stringify(name)}:${toJsonText(field)}`)
    .join(',')}}`

function isDefault(field: unknown): boolean {
  if (field instanceof Uint8Array || Array.isArray(field)) return field.length === 0
  return (
    field === undefined || field === null || field === 0 || field === 0n || field === '' || field === false
  )
}
