/**
 * Measures the work of rendering a template and aborts at a limit. Counting work instead of time ensures that a
 * template that renders on one host renders on all. One unit corresponds to processing one character, which takes at
 * most about 25 ns.
 *
 * Each value is charged by its size when it enters an expression: when a variable is read, a range is built or a filter
 * returns. This covers all operators, tags and filters that run in linear time. The others are charged here and in
 * `template-parser.ts`.
 */
import {
  Context,
  defaultOperators,
  toValue,
  toValueSync,
  type Drop,
  type FilterImplOptions,
  type Liquid,
  type Operators,
} from 'liquidjs';
import { isRecord } from '../../../crdt/json.ts';

export const workMax = 16_000_000;
/** The cost of one list item or one operand. */
export const itemCost = 24;
/** The maximum number of tags and text segments that one template may evaluate. */
const stepsMax = 50_000;
const entryCost = 2 * itemCost;
const filterCharCost = 2;
const propertyCharsMax = 200;

type FilterHandler = Extract<FilterImplOptions, (...args: never[]) => unknown>;
type Key = string | number | Drop;

export class MeteredContext extends Context {
  work = 0;

  constructor(liquid: Liquid, scope: object) {
    super(scope, liquid.options, { sync: true }, { liquid });
    let steps = 0;
    // Liquid calls its time limit check before each rendering step. Replace that check with one that counts steps,
    // which gives the same result on every host.
    this.renderLimit.check = () => {
      if (++steps > stepsMax) throw new Error(`rendering takes more than ${stepsMax} steps`);
      this.charge(itemCost);
    };
  }

  charge(units: number): void {
    this.work += units;
    if (this.work > workMax)
      throw new Error('work limit exceeded: use shorter lists and texts, or fewer nested loops');
  }

  override _getFromScope(scope: unknown, path: Key[] | string, isStrict?: boolean): unknown {
    const value: unknown = toValueSync(super._getFromScope(scope, path, isStrict));
    this.charge(sizeOf(value));
    return value;
  }

  override readProperty(...[object, key]: Parameters<Context['readProperty']>): unknown {
    const countsKeys = key === 'size' && isRecord(object);
    this.charge(itemCost + (countsKeys ? Object.keys(object).length * itemCost : 0));
    return super.readProperty(object, key);
  }
}

/** Adds to the rendering cost of a template, given the Liquid context that filters and operators receive. */
function charge(context: Context, units: number): void {
  (context as MeteredContext).charge(units);
}

export function sizeOf(value: unknown): number {
  if (typeof value === 'string') return value.length;
  let size = 0;
  if (Array.isArray(value)) for (const item of value) size += itemCost + sizeOf(item);
  else if (isRecord(value))
    for (const [key, item] of Object.entries(value)) size += entryCost + key.length + sizeOf(item);
  return size;
}

/** Estimates the cost of a substring search, which in the worst case compares the pattern at every position. */
function searchCost(input: unknown, pattern: unknown): number {
  return sizeOf(input) * Math.floor(sizeOf(pattern) / 32);
}

export const meteredContains: Operators[string] = (list: unknown, item: unknown, context) => {
  charge(context, searchCost(list, item));
  return defaultOperators['contains']!(list, item, context);
};

const searchFilters = ['remove', 'remove_first', 'replace', 'replace_first', 'split'];
const propertyFilters = ['map', 'sort', 'sum', 'where'];

export function meteredFilter(name: string, filter: FilterImplOptions): FilterHandler {
  const handler = typeof filter === 'function' ? filter : filter.handler;
  return function (input: unknown, ...args: unknown[]): unknown {
    const [first] = args;
    charge(this.context, filterCharCost * sizeOf([input, ...args]));
    if (searchFilters.includes(name)) charge(this.context, searchCost(input, first));
    if (propertyFilters.includes(name)) charge(this.context, propertyCost(name, input, args));
    // Collapse whitespace first, because Liquid's regular expression takes quadratic time on long runs of it.
    const splitsWords = name === 'split' && toLiquidString(first) === ' ';
    const given = splitsWords ? toLiquidString(input).replaceAll(/[ \t\n\v\f\r]+/g, ' ') : input;
    const result: unknown = toValueSync(handler.call(this, given, ...args));
    charge(this.context, sizeOf(result));
    return result;
  };
}

function toLiquidString(value: unknown): string {
  const plain: unknown = toValue(value);
  return Array.isArray(plain)
    ? plain.map(toLiquidString).join('')
    : String((plain ?? '') as string);
}

/**
 * Estimates the cost of a Liquid filter that looks up a property in every list item. `where` is charged extra, because
 * it evaluates the property as an expression whose cost is not otherwise counted.
 */
function propertyCost(name: string, input: unknown, [given, expected]: unknown[]): number {
  const property = toLiquidString(given);
  if (property.length > propertyCharsMax || (name === 'where' && property.includes('(')))
    throw new Error(`${name} requires a property name of at most ${propertyCharsMax} characters`);
  const items = Array.isArray(input) ? input.length : 1;
  const lookups = name === 'where' ? property.split('[').length + 1 : 0;
  const comparisons = name === 'sort' ? Math.ceil(Math.log2(items + 1) / 4) : 0;
  return (
    items * property.length * filterCharCost +
    sizeOf(input) * (lookups + comparisons) +
    searchCost(input, expected)
  );
}
