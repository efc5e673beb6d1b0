/** A failure that is reported like its `cause`, and followed by `message`: what it means for this command. */
export class Explained extends Error {
  /** Replaces the general advice about a write whose outcome is unknown. */
  readonly ifUnknown: string | undefined

  constructor(cause: unknown, message: string, ifUnknown?: string) {
    super(message, { cause })
    this.ifUnknown = ifUnknown
  }
}
