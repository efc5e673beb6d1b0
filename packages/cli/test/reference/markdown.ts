export const code = (text: string): string => `\`${text}\``

export const verbatim = (text: string): string => `\`\`\`text\n${text}\n\`\`\``

/** Text from a help or a comment, so that Markdown shows it as it is. What is in backticks already stays. */
export const prose = (text: string): string =>
  text
    .split(/(`[^`]*`)/)
    .map((part, at) =>
      at % 2 === 1
        ? part
        : part.replaceAll(/[\\<*]/g, '\\$&').replaceAll(/(?<![\w-])--[a-z][a-z0-9-]*(=\w+)?/g, code),
    )
    .join('')

/** The same for several paragraphs. Lines that are indented are examples or tables, and keep their layout. */
export function paragraphs(text: string): string {
  const blocks = text.match(/(?:^ {2,}.*\n?)+|(?:^ ?\S.*\n?)+/gm) ?? []
  return blocks
    .map(block => block.trimEnd())
    .map(block => (block.startsWith('  ') ? verbatim(block) : prose(block)))
    .join('\n\n')
}

/** Blocks of a page, without the empty ones. */
export const joined = (blocks: readonly string[]): string => blocks.filter(Boolean).join('\n\n')
