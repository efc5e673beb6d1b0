/**
 * For what follows from the parts of the meta state that grow with the number of shards. These are replaced when they change, never
 * changed in place, and most entries leave them alone. The result is shared: do not change it.
 */
export function oncePerValue<Value extends object, Result>(
  compute: (value: Value) => Result,
): (value: Value) => Result {
  const known = new WeakMap<Value, Result>()
  return value => {
    let result = known.get(value)
    if (result === undefined) known.set(value, (result = compute(value)))
    return result
  }
}
