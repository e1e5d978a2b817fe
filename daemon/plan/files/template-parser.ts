/**
 * Parses a Liquid template in linear time, and wraps each tag so that rendering it counts toward the template's cost
 * limit; see `template-cost.ts`.
 */
import {
  CaseTag,
  Parser,
  Tag,
  Token,
  TypeGuards,
  Value,
  evalTokenValue,
  toValueSync,
  type Liquid,
  type RangeToken,
  type TagToken,
  type Template,
  type TopLevelToken,
} from 'liquidjs';
import { itemCost, sizeOf, type MeteredContext } from './template-cost.ts';

/**
 * The maximum nesting depth of a template. It is far below the depth at which the stack overflows, which differs
 * between hosts, so that a template fails either on all hosts or on none.
 */
const depthMax = 50;
export const tooDeep = `it is nested more than ${depthMax} levels deep`;
const tagCharCost = 24;

export class MeteredParser extends Parser {
  readonly #context: MeteredContext;
  #depth = 0;

  constructor(liquid: Liquid, context: MeteredContext) {
    super(liquid);
    this.#context = context;
  }

  override parseTokens(tokens: TopLevelToken[]): Template[] {
    for (const token of tokens)
      this.#context.charge(token.size() * (TypeGuards.isHTMLToken(token) ? 1 : tagCharCost));
    return super.parseTokens(tokens);
  }

  override parseToken(
    token: TopLevelToken,
    rest: TopLevelToken[],
  ): ReturnType<Parser['parseToken']> {
    const context = this.#context;
    checkDepth(++this.#depth);
    const parsed = super.parseToken(token, rest);
    this.#depth--;
    const template: Template = parsed;
    let cost = token.size();
    for (const argument of template.arguments?.() ?? []) cost += this.#meter(argument, 0);
    if (template instanceof CaseTag) this.#meterCase(template);
    const render = template.render.bind(template);
    template.render = (...args): unknown => {
      context.charge(cost);
      return render(...args);
    };
    return parsed;
  }

  /**
   * Returns the cost of evaluating a template expression, and wraps any ranges in it, such as `(1..n)`, so that their
   * length is counted when they are evaluated.
   */
  #meter(node: Value | Token, depth: number): number {
    checkDepth(depth);
    let cost = itemCost + (TypeGuards.isQuotedToken(node) ? node.size() : 0);
    for (const part of partsOf(node))
      cost += part === undefined ? itemCost : this.#meter(part, depth + 1);
    // To intercept the evaluation of a range, define a `content` getter on its token. Liquid uses that property as the
    // value if it exists.
    if (TypeGuards.isRangeToken(node))
      Object.defineProperty(node, 'content', { get: () => this.#range(node) });
    return cost;
  }

  /**
   * Builds the list of numbers for a Liquid range such as `(1..n)`. Liquid's own loop would never terminate above 2^53,
   * where adding 1 has no effect.
   */
  #range({ lhs, rhs }: RangeToken): number[] {
    const bound = (token: Token): number =>
      Math.trunc(Number(toValueSync(evalTokenValue(token, this.#context))));
    const low = bound(lhs);
    const length = Math.max(0, bound(rhs) - low + 1) || 0;
    this.#context.charge(length * itemCost);
    return Array.from({ length }, (_, index) => low + index);
  }

  /** Counts the cost of a Liquid `case` tag, whose value is read once but compared with every `when`. */
  #meterCase({ value, branches }: CaseTag): void {
    const comparisons = branches.flatMap(({ values }) => values).length;
    const evaluate = value.value.bind(value);
    value.value = (...args): unknown => {
      const target: unknown = toValueSync(evaluate(...args));
      this.#context.charge(sizeOf(target) * comparisons);
      return target;
    };
  }
}

function checkDepth(depth: number): void {
  if (depth > depthMax) throw new Error(tooDeep);
}

function partsOf(node: Value | Token): readonly (Token | undefined)[] {
  if (node instanceof Value || TypeGuards.isFilteredValueToken(node)) {
    const args = node.filters.flatMap((filter) => filter.args);
    return [...node.initial.postfix, ...args.map((arg) => (Array.isArray(arg) ? arg[1] : arg))];
  }
  if (TypeGuards.isRangeToken(node)) return [node.lhs, node.rhs];
  return TypeGuards.isPropertyAccessToken(node) ? [node.variable, ...node.props] : [];
}

/** Replaces Liquid's `#` tag, whose validation takes quadratic time on many empty lines. */
export class InlineComment extends Tag {
  constructor(token: TagToken, rest: TopLevelToken[], liquid: Liquid) {
    super(token, rest, liquid);
    const [, ...lines] = token.args.split('\n');
    if (lines.some((line) => /^[^#]/.test(line.trimStart())))
      throw new Error('every line of an inline comment must start with #');
  }

  render(): void {}
}

let indexed = { input: '', lineStarts: [0] };

// Overrides Liquid's position lookup, which counts lines from the start of the template for every variable and so takes
// quadratic time.
Token.prototype.getPosition = function (this: Token): number[] {
  const { input, begin } = this;
  if (indexed.input !== input)
    indexed = {
      input,
      lineStarts: [0, ...[...input.matchAll(/\n/g)].map(({ index }) => index + 1)],
    };
  // Store this very string even if the cached one is equal. The next comparison is then a fast identity check instead
  // of going character by character.
  indexed.input = input;
  const { lineStarts } = indexed;
  let [low, high] = [0, lineStarts.length - 1];
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if (lineStarts[middle]! <= begin) low = middle;
    else high = middle - 1;
  }
  return [low + 1, begin - lineStarts[low]! + 1];
};
