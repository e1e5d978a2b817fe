/** The project's own rules for oxlint. `.oxlintrc.json` lists the files that are exempt. */

const searches = new Set(['includes', 'startsWith', 'endsWith', 'indexOf', 'lastIndexOf']);
const rewrites = new Set(['replace', 'replaceAll', 'split', 'match', 'matchAll', 'search']);
/** Matches an expression that ends in one of the usual names for a message. */
const messageName = /\b(reason|why|message|cause|todo|problem|warning|reasonOf\(\w+)\W*$/;
const twoWords = /\b[A-Za-z][a-z]+ [a-z]{2}/;
/** States and object names, such as 'in sync' or 'storage shop', have at most two words. */
const threeWords = /[a-z0] [a-z]+ [a-z]|[a-z] [a-z]+ 0/;

/** Returns the text of a literal, or of a constant in the same file. Each variable part becomes '0'. */
function textOf(node, source) {
  if (node?.type === 'TemplateLiteral') return node.quasis.map(({ value }) => value.raw).join('0');
  if (node?.regex) return node.regex.pattern.replaceAll(/\\./g, '0');
  if (node?.type === 'Literal') return String(node.value);
  if (node?.type !== 'Identifier') return null;
  const constant = source.ast.body
    .flatMap((one) => (one.declaration ?? one).declarations ?? [])
    .find(({ id }) => id.name === node.name);
  return textOf(constant?.init, source);
}

function matchesMessage({ callee, arguments: [first] }, source) {
  if (first === undefined) return false;
  if (callee.name === 'RegExp') return twoWords.test(textOf(first, source) ?? '');
  const method = callee.property?.name;
  const isTest = method === 'test' || method === 'exec';
  if (!isTest && !searches.has(method) && !rewrites.has(method)) return false;
  const [subject, pattern] = isTest ? [first, callee.object] : [callee.object, first];
  const text = textOf(pattern, source);
  if (twoWords.test(text ?? '')) return pattern.regex === undefined;
  if (!messageName.test(source.getText(subject))) return false;
  return text === null ? !rewrites.has(method) : /[a-z]{2}|[:;] /i.test(text);
}

const noMessageMatching = {
  create(context) {
    const source = context.sourceCode;
    const message = 'Do not match the text of a message. Give it a code: see crdt/reason.ts.';
    const forbid = (isMatch) => (node) => {
      if (isMatch(node)) context.report({ node, message });
    };
    // A constant that is both written and compared serves as a code, because rewording it breaks nothing.
    const isSentence = (node) =>
      node?.type !== 'Identifier' && threeWords.test(textOf(node, source) ?? '');
    return {
      Literal: forbid((node) => node.regex && twoWords.test(textOf(node, source))),
      CallExpression: forbid((node) => matchesMessage(node, source)),
      NewExpression: forbid((node) => matchesMessage(node, source)),
      BinaryExpression: forbid(
        ({ operator, left, right }) => /^[!=]=/.test(operator) && [left, right].some(isSentence),
      ),
      SwitchCase: forbid(({ test }) => isSentence(test)),
    };
  },
};

export default { meta: { name: 'trellis' }, rules: { 'no-message-matching': noMessageMatching } };
