import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { code, joined, paragraphs, prose } from './markdown.js'

const HEAD = `# The client's API

These are the package's type declarations, with their comments. [The client](../client.md) is the guide.`

const BUNDLE = 'client.d.ts'

type Declaration = ts.DeclarationStatement | ts.VariableStatement
type Member = ts.ClassElement | ts.TypeElement

/** From the declarations that the built package ships. */
export function clientPage(root: string): string {
  const inFolder = (folder: string): string[] =>
    readdirSync(join(root, 'dist', folder))
      .filter(name => name.endsWith('.d.ts'))
      .sort()
      .map(name => join(root, 'dist', folder, name))
  return joined([
    HEAD,
    ...moduleOf('kvorum', [join(root, 'dist', BUNDLE)]),
    ...moduleOf('kvorum/embed', inFolder('embed')),
    ...moduleOf('kvorum/testing', inFolder('testing')),
  ])
}

function moduleOf(name: string, files: readonly string[]): string[] {
  const statements = files.flatMap(file => [
    ...ts.createSourceFile(file, readFileSync(file, 'utf8'), ts.ScriptTarget.Latest, true).statements,
  ])
  const shown = publicOf(statements).sort(
    (a, b) => rankOf(a) - rankOf(b) || nameOf(a).localeCompare(nameOf(b), 'en'),
  )
  return [`## ${name}`, ...shown.flatMap(sectionOf)]
}

/** What is exported, and the interfaces that it is made of. */
function publicOf(statements: readonly ts.Statement[]): Declaration[] {
  const declared = statements.filter(isDeclaration)
  const listed = statements.filter(ts.isExportDeclaration).flatMap(each => each.getText().match(/\w+/g) ?? [])
  // In a folder, only what its index lists can be imported.
  const isInBundle = (node: Declaration): boolean => node.getSourceFile().fileName.endsWith(BUNDLE)
  const exported = declared.filter(
    each => listed.includes(nameOf(each)) || (isInBundle(each) && each.getText().startsWith('export ')),
  )
  const parts = new Set(
    exported
      .filter(ts.isTypeAliasDeclaration)
      .flatMap(each => each.type.getText().match(/(?<![.\w])[\w$]+/g) ?? []),
  )
  return declared.filter(
    each => exported.includes(each) || (ts.isInterfaceDeclaration(each) && parts.has(nameOf(each))),
  )
}

const KINDS = [
  ts.isFunctionDeclaration,
  ts.isClassDeclaration,
  ts.isVariableStatement,
  (node: ts.Node): boolean => ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node),
]
const rankOf = (node: ts.Node): number => KINDS.findIndex(isKind => isKind(node))
const isDeclaration = (node: ts.Statement): node is Declaration & ts.Statement => rankOf(node) >= 0

const nameOf = (node: Declaration): string =>
  (ts.isVariableStatement(node) ? node.declarationList.declarations[0]!.name : node.name!).getText()

function sectionOf(node: Declaration): string[] {
  const members = membersOf(node)
  const heritage =
    ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node) ? (node.heritageClauses ?? []) : []
  const head = members === null ? signatureOf(node) : heritage.map(each => each.getText()).join(' ')
  return [
    `### ${nameOf(node)}`,
    head === '' ? '' : code(head),
    paragraphs(commentOf(node)),
    (members ?? []).filter(isForUsers).map(itemOf).join('\n'),
  ]
}

/** Null: it is shown as one signature. */
function membersOf(node: Declaration): readonly Member[] | null {
  if (ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node)) return node.members
  const type = ts.isVariableStatement(node) ? node.declarationList.declarations[0]!.type : undefined
  return type !== undefined && ts.isTypeLiteralNode(type) ? type.members : null
}

/** Programs construct only clients, from options. All other objects come from a client. */
const isForUsers = (member: Member): boolean =>
  ts.isConstructorDeclaration(member)
    ? member.parameters[0]?.name.getText() === 'options'
    : member.name?.getText() !== '#private' && !ts.isSetAccessor(member)

function itemOf(member: Member): string {
  const comment = commentOf(member).replaceAll(/\s+/g, ' ')
  return `- ${code(signatureOf(member))}${comment === '' ? '' : `: ${prose(comment)}`}`
}

/** On one line, and without the words that every declaration has. */
const signatureOf = (node: ts.Node): string =>
  node
    .getText()
    .replaceAll(/\/\*\*[\s\S]*?\*\//g, '')
    .replaceAll(/\s+/g, ' ')
    .replace(/^(export |declare |readonly )+/, '')
    .replaceAll(/(?<=[{;] )readonly /g, '')
    .replaceAll(/;(?= })|;$|, void, undefined(?=>)|\$1/g, '')
    .replaceAll('`', "'")

/** Up to the first line that starts with a tag. TypeScript's own text would also end at an `@` in the middle of a sentence. */
function commentOf(node: ts.Node): string {
  const comment = ts.getJSDocCommentsAndTags(node).filter(ts.isJSDoc).at(-1)
  const text = (comment?.getText() ?? '').replaceAll(/^\/\*\* ?|\*\/$/g, '').replaceAll(/^[ \t]*\* ?/gm, '')
  return text.split(/^@\w+(?!\S)/m)[0]!.trim()
}
