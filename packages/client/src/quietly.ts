/** Runs a call to the program's logger or tracer, whose failure must not affect the client. Null: it has thrown. */
export function quietly<Value>(hook: () => Value): Value | null {
  try {
    return hook()
  } catch {
    return null
  }
}
