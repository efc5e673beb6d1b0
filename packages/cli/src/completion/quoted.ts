const SPECIAL = /[^\w./:=@%+,\-\u0080-\uffff]/g

/** The text as it stands in a line whose word was begun like `raw`, without the quote at its beginning. */
export function quotedLike(raw: string, text: string): string {
  if (raw.startsWith("'")) return text.replaceAll("'", "'\\''")
  // Inside double quotes, bash expands a ! from its history, and keeps a backslash before it.
  if (raw.startsWith('"')) return text.replace(/[$`"\\]/g, '\\$&').replace(/!(?!$)/g, '"\\!"')
  return text.replace(SPECIAL, '\\$&')
}
