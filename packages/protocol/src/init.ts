/** A message to be encoded: any field may be left out, at any depth. */
export type Init<Message> = Message extends Uint8Array | bigint | number | string | boolean | null
  ? Message
  : Message extends readonly (infer Item)[]
    ? readonly Init<Item>[]
    : { readonly [Field in keyof Message]?: Init<Message[Field]> | undefined }
