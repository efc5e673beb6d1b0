/** A failure that is reported like its `cause`, and followed by `message`: what it means for this command. */
export class Explained extends Error {
  constructor(cause: unknown, message: string) {
    super(message, { cause })
  }
}
