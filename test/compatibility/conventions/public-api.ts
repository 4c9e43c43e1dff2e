// Reads the public API from the committed report. Only parses it, since a type checker would take seconds.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'

const report = readFileSync(join(__dirname, '../grapevine-rx.api.md'), 'utf8')

/** The declarations of every entry point. */
export const publicApi = ts.createSourceFile(
  'api.d.ts',
  /```ts(.*)```/s.exec(report)![1]!,
  ts.ScriptTarget.Latest,
  true,
)

/** Who implements a type. Parameters reverse it: you implement our functions' parameters, and we implement yours. */
type Author = 'library' | 'user'

/**
 * Lists the functions that an application can pass to the library, directly or inside an object. They're named like
 * `RecordOptions.redact` for a property or method, `Jobs.once(work)` for a parameter, and `@OnUpdate` for a decorator.
 */
export const callbacksOf = (api: ts.SourceFile): string[] => {
  const declarations = api.statements.flatMap<ts.NamedDeclaration>((statement) => {
    if (ts.isVariableStatement(statement)) return statement.declarationList.declarations
    return ts.isModuleDeclaration(statement) || !('name' in statement) ? [] : [statement as ts.DeclarationStatement]
  })
  const named = (name: string) => declarations.filter((declaration) => nameOf(declaration) === name)
  const callbacks = new Set<string>()
  const visited = new Set<string>()

  const visitSignature = (node: ts.SignatureDeclaration, path: string, author: Author): void => {
    if (author === 'user') callbacks.add(path)
    if (node.type?.getText() === 'MethodDecorator') callbacks.add(`@${path}`)
    const caller = author === 'user' ? 'library' : 'user'
    for (const parameter of node.parameters) visit(parameter.type, `${path}(${nameOf(parameter)})`, caller)
    for (const { constraint } of node.typeParameters ?? []) visit(constraint, path, caller)
    visit(node.type, `${path}()`, author)
  }

  const visitReference = (name: string, path: string, author: Author): void => {
    for (const declaration of named(name)) {
      if (ts.isClassDeclaration(declaration) || ts.isVariableDeclaration(declaration)) continue // always ours
      // Name a callback after the place that accepts it, even if its type is an alias such as `JobWork`.
      const owner = isFunctionAlias(declaration) ? path : name
      if (visited.has(`${author} ${owner} ${name}`)) continue
      visited.add(`${author} ${owner} ${name}`)
      visit(declaration, owner, author)
    }
  }

  const visit = (node: ts.Node | undefined, path: string, author: Author): void => {
    if (node === undefined || ts.isTypeParameterDeclaration(node)) return
    const isMember = ts.isTypeElement(node) || ts.isClassElement(node)
    const ownPath = isMember && node.name !== undefined ? `${path}.${nameOf(node)}` : path
    if (ts.isFunctionLike(node) && !ts.isIndexSignatureDeclaration(node)) return visitSignature(node, ownPath, author)
    if (ts.isIndexedAccessTypeNode(node) && ts.isLiteralTypeNode(node.indexType)) {
      const name = node.indexType.getText().slice(1, -1)
      const members = named(node.objectType.getText()).filter(ts.isInterfaceDeclaration)[0]?.members ?? []
      for (const member of members)
        if (nameOf(member) === name) member.forEachChild((type) => visit(type, path, author))
      return
    }
    if (ts.isTypeReferenceNode(node)) visitReference(node.typeName.getText(), path, author)
    if (ts.isExpressionWithTypeArguments(node)) visitReference(node.expression.getText(), path, author)
    node.forEachChild((child) => {
      const isPattern = ts.isConditionalTypeNode(node) && child === node.extendsType
      if (!isPattern) visit(child, ownPath, author)
    })
  }

  for (const declaration of declarations) {
    const isType = ts.isInterfaceDeclaration(declaration) || ts.isTypeAliasDeclaration(declaration)
    if (!isType) visit(declaration, nameOf(declaration), 'library')
  }
  // The report adds a suffix to the browser's copy of a type.
  return [...new Set([...callbacks].map((path) => path.replace(/_2\b/, '')))].sort()
}

const nameOf = ({ name }: ts.NamedDeclaration): string => name?.getText().replaceAll("'", '') ?? ''

const isFunctionAlias = (node: ts.Node): boolean => ts.isTypeAliasDeclaration(node) && mayBeFunction(node.type)

const mayBeFunction = (type: ts.TypeNode): boolean => {
  if (ts.isParenthesizedTypeNode(type)) return mayBeFunction(type.type)
  return ts.isUnionTypeNode(type) ? type.types.some(mayBeFunction) : ts.isFunctionTypeNode(type)
}
