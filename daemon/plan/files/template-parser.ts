/** Parses a template in linear time, and makes each of its tags charge its cost when it is rendered: see `template-cost.ts`. */
import {
  CaseTag,
  Parser,
  Tag,
  Token,
  TypeGuards,
  Value,
  evalTokenValue,
  toValueSync,
} from 'liquidjs';
import type { Liquid, RangeToken, TagToken, Template, TopLevelToken } from 'liquidjs';
import { itemCost, sizeOf } from './template-cost.ts';
import type { MeteredContext } from './template-cost.ts';

/** Far below the depth at which the stack overflows, which differs between hosts. */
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

  /** Makes the ranges in an expression charge their size. Returns the cost of the expression itself. */
  #meter(node: Value | Token, depth: number): number {
    checkDepth(depth);
    let cost = itemCost + (TypeGuards.isQuotedToken(node) ? node.size() : 0);
    for (const part of partsOf(node))
      cost += part === undefined ? itemCost : this.#meter(part, depth + 1);
    // The engine takes the value of any token from `content`, if the token has one.
    if (TypeGuards.isRangeToken(node))
      Object.defineProperty(node, 'content', { get: () => this.#range(node) });
    return cost;
  }

  /** The engine's own loop never ends beyond 2^53, where adding 1 changes nothing. */
  #range({ lhs, rhs }: RangeToken): number[] {
    const bound = (token: Token): number =>
      Math.trunc(Number(toValueSync(evalTokenValue(token, this.#context))));
    const low = bound(lhs);
    const length = Math.max(0, bound(rhs) - low + 1) || 0;
    this.#context.charge(length * itemCost);
    return Array.from({ length }, (_, index) => low + index);
  }

  /** The value of `case` is read once, and compared with every `when`. */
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

/** Replaces the engine's `#` tag, whose check takes quadratic time for many empty lines. */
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

// The engine counts lines from the start of the template for every variable, which takes quadratic time.
Token.prototype.getPosition = function (this: Token): number[] {
  const { input, begin } = this;
  if (indexed.input !== input)
    indexed = {
      input,
      lineStarts: [0, ...[...input.matchAll(/\n/g)].map(({ index }) => index + 1)],
    };
  // Equal texts that are not the same object would be compared character by character.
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
