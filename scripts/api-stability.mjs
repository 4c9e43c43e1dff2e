// Checks the `@experimental` tags. It works from the API report, where each declaration appears once under a unique
// name.
import ts from 'typescript'

/**
 * Returns an entry point's namespace name in the report. API Extractor doesn't print tags for namespaces, so
 * experimental ones get a suffix instead.
 */
export const namespaceOf = ({ name, isExperimental }) =>
  name.replace(/\W/g, '_') + (isExperimental ? '_experimental' : '')

const isMarked = (node) => node.getFullText().slice(0, node.getLeadingTriviaWidth()).includes('@experimental')
const isType = (node) => ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node)
const isMember = (node) => ts.isTypeElement(node) || ts.isClassElement(node)
const nameOf = (node) =>
  ts.isConstructorDeclaration(node) ? 'constructor' : (node.declarationList?.declarations[0] ?? node).name?.getText()
const without = (names, others) => [...names].filter((name) => !new Set(others).has(name))

/**
 * Walks the types reachable from the stable exports. Returns the members tagged as experimental, and every place where
 * a stable API uses an experimental type.
 */
const followStable = (stable, experimental, declarationsOf) => {
  const reached = new Set(stable)
  const members = []
  const leaks = []
  const visit = (node, path) => {
    const here = isMember(node) ? `${path}.${nameOf(node)}` : path
    if (isMember(node) && isMarked(node)) {
      members.push(here.replace(/_\d+\./, '.')) // the report numbers the browser bundle's copy of a type
      return
    }
    // The name used by a type reference, a `typeof` operand or a base type.
    const used = (node.typeName ?? node.exprName ?? node.expression)?.getText()
    if (experimental.includes(used))
      leaks.push(
        `${here} is stable, but depends on ${used}, which is experimental. Mark it @experimental, or use a stable type.`,
      )
    else if (used !== undefined) reached.add(used)
    node.forEachChild((child) => visit(child, here))
  }
  for (const name of reached) for (const declaration of declarationsOf(name)) visit(declaration, name)
  return { members, leaks }
}

const parse = (code) => ts.createSourceFile('api.d.ts', code, ts.ScriptTarget.Latest, true).statements

/** Returns the tagged members of the named constants. The report omits these tags, so we read the published files. */
const markedInConstants = (published, names) =>
  published
    .flatMap(parse)
    .filter((node) => ts.isVariableStatement(node) && names.includes(nameOf(node)))
    .flatMap((node) =>
      (node.declarationList.declarations[0].type?.members ?? [])
        .filter(isMarked)
        .map((member) => `${nameOf(node)}.${nameOf(member)}`),
    )

/** Returns the inline code spans in each list item under a heading. */
const itemsUnder = (page, heading) => {
  const section = page.split(/^## /m).find((text) => text.startsWith(heading)) ?? ''
  return [...section.matchAll(/^- .*/gm)].map(([item]) => [...item.matchAll(/`(.+?)`/g)].map(([, span]) => span))
}

/**
 * Returns one message per problem. `published` holds the text of each declaration file, and `page` is the text of
 * docs/reference/stability.md.
 */
export const stabilityProblems = (entryPoints, report, published, page) => {
  const statements = parse(/```ts\n(.*)```/s.exec(report)[1])
  const declarationsOf = (name) => statements.filter((statement) => nameOf(statement) === name)
  const exportsOf = (entryPoint) => {
    const [namespace] = declarationsOf(namespaceOf(entryPoint))
    return namespace.body.statements[0].exportClause.elements.map(
      ({ propertyName, name }) => (propertyName ?? name).text,
    )
  }
  const compare = (heading, actual, namesIn = (spans) => spans) => {
    const listed = itemsUnder(page, heading).flatMap(namesIn)
    const where = `"${heading}" in docs/reference/stability.md, or fix its @experimental tag.`
    return [
      ...without(actual, listed).map((name) => `Add ${name} to ${where}`),
      ...without(listed, actual).map((name) => `Remove ${name} from ${where}`),
    ]
  }

  const experimentalEntryPoints = entryPoints.filter(({ isExperimental }) => isExperimental)
  const stableEntryPoints = without(entryPoints, experimentalEntryPoints)
  const exported = stableEntryPoints.flatMap(exportsOf)
  const marked = exported.filter((name) => declarationsOf(name).some(isMarked))
  const stable = without(exported, marked)
  const experimental = without(entryPoints.flatMap(exportsOf), stable)
  const { members, leaks } = followStable(stable, experimental, declarationsOf)
  members.push(...markedInConstants(published, stable))
  const unmarked = experimental.flatMap(declarationsOf).filter((node) => !isType(node) && !isMarked(node))
  const namesOf = (some) => some.map(({ name }) => name)

  return [
    ...leaks,
    ...unmarked.map(
      (node) => `${nameOf(node)} needs its own @experimental tag, because editors don't show its entry point's tag.`,
    ),
    ...compare('Stable entry points', namesOf(stableEntryPoints)),
    ...compare('Experimental entry points', namesOf(experimentalEntryPoints)),
    ...compare('Experimental exports', marked),
    ...compare('Experimental members', members, ([type, ...names]) => names.map((name) => `${type}.${name}`)),
  ]
}
