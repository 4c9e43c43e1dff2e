// ESLint rules that forbid overly dense code. They don't need type information.

/** Creates a rule that reports every node that matches `selector` and satisfies `isViolation`. */
const rule = (selector, message, isViolation = () => true) => ({
  meta: { type: 'suggestion', schema: [], messages: { violation: message } },
  create: (context) => ({
    [selector]: (node) => {
      if (isViolation(node, context.sourceCode)) context.report({ node, messageId: 'violation' })
    },
  }),
})

const isSwap = (targets, values, source) => {
  const textsOf = ({ elements }) => elements.map((element) => element && source.getText(element)).sort()
  return textsOf(targets).join() === textsOf(values).join()
}

/**
 * Detects assignments like `[a, b] = [1, 2]`. Real destructuring (`[first] = [...set]`) and swaps (`[a, b] = [b, a]`)
 * are allowed.
 */
const pairsUnrelatedValues = (node, source) => {
  const targets = node.id ?? node.left
  let values = node.init ?? node.right
  while (values?.type === 'TSAsExpression') values = values.expression
  if (targets.type !== 'ArrayPattern' || values?.type !== 'ArrayExpression') return false
  return values.elements.every((value) => value?.type !== 'SpreadElement') && !isSwap(targets, values, source)
}

/** Returns whether a class has no doc comment. The comment may come before its decorators or its `export` keyword. */
const lacksDocComment = (node, source) => {
  const starts = [node, ...(node.decorators ?? []), ...(node.parent.type.startsWith('Export') ? [node.parent] : [])]
  const comments = starts.flatMap((start) => source.getCommentsBefore(start))
  return !comments.some(({ type, value }) => type === 'Block' && value.startsWith('*'))
}

export const legibility = {
  rules: {
    'no-nested-assignment': rule(
      'AssignmentExpression:not(ExpressionStatement > *, ForStatement > .init, ForStatement > .update)',
      'This assignment is nested in other code. Move it to its own statement.',
    ),
    'no-comma-operator': rule('SequenceExpression', 'The comma operator is hard to read. Use separate statements.'),
    'no-parallel-assignment': rule(
      'VariableDeclarator, AssignmentExpression',
      'This assigns several values at once. Use one statement per value.',
      pairsUnrelatedValues,
    ),
    'class-comment': rule(
      'ClassDeclaration',
      'This class has no doc comment. Add one that explains its purpose.',
      lacksDocComment,
    ),
  },
}
