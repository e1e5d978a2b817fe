/**
 * Templates of files. A template sees the values that it is handed and nothing else: no file, no clock, no chance and no property that
 * is inherited, so that every host makes the same of it. The command line never loads this.
 */
import { Context, Liquid, LiquidError, defaultOperators } from 'liquidjs';
import type { TemplateName, TemplateNames } from '../../../crdt/files/references.ts';
import { inlineBytesMax } from '../../../crdt/files/model.ts';

export const outputCharsMax = 1 << 20;
/** Tags and texts that one template may pass through; the same on every host, unlike time. */
const stepsMax = 50_000;
/** For steps that are slow each. */
const renderMsMax = 2_000;
/** Characters and items that filters and ranges may make. */
const madeMax = 8 << 20;
const faultCharsMax = 200;
const namesKeptMax = 2_000;

/** Without `capture`: the engine does not count what it collects, and a few lines would take all memory. */
const tags = '# assign break case comment continue cycle echo for if liquid raw unless';
const filters = `abs append at_least at_most base64_decode base64_encode capitalize ceil compact concat default divided_by downcase
  escape first floor join json last lstrip map minus modulo plus prepend remove remove_first replace replace_first reverse round rstrip
  sha256 size slice sort split strip strip_newlines sum times truncate uniq upcase url_decode url_encode where xml_escape`;

let made: Liquid | null = null;

function engine(): Liquid {
  if (made !== null) return made;
  made = new Liquid({
    strictVariables: true,
    strictFilters: true,
    // A condition, and `default`, may ask for metadata that a host does not have.
    lenientIf: true,
    ownPropertyOnly: true,
    operators: {
      ...defaultOperators,
      '==': isAlike,
      '!=': (a: unknown, b: unknown) => !isAlike(a, b),
    },
    // With this the engine has no file system at all.
    templates: {},
    parseLimit: inlineBytesMax,
    renderLimit: renderMsMax,
    memoryLimit: madeMax,
  });
  keepOnly(made.tags, tags);
  keepOnly(made.filters, filters);
  return made;
}

/** Values are texts, however they were written: `4` is "4". */
function isAlike(a: unknown, b: unknown): boolean {
  const isPlain = (one: unknown): boolean => ['string', 'number', 'boolean'].includes(typeof one);
  if (isPlain(a) && isPlain(b)) return String(a) === String(b);
  return (defaultOperators['=='] as (one: unknown, other: unknown) => boolean)(a, b);
}

function keepOnly(known: Record<string, unknown>, allowed: string): void {
  const names = allowed.split(/\s+/);
  for (const name of Object.keys(known)) if (!names.includes(name)) delete known[name];
}

const knownNames = new Map<string, TemplateNames>();

/** Names that the template takes from outside, or why it cannot be read. */
export function namesIn(template: string): TemplateNames {
  const known = knownNames.get(template) ?? readNames(template);
  if (knownNames.size >= namesKeptMax) knownNames.clear();
  knownNames.set(template, known);
  return known;
}

function readNames(template: string): TemplateNames {
  try {
    const { globals } = engine().parseAndAnalyzeSync(template, undefined, { partials: false });
    const names = Object.values(globals).flatMap((uses) =>
      uses.map(({ segments, location }): TemplateName => {
        const open = segments.findIndex((one) => typeof one !== 'string');
        const parts = (open < 0 ? segments : segments.slice(0, open)) as string[];
        return { parts, line: location.row };
      }),
    );
    return { names };
  } catch (error) {
    return { fault: faultOf(error) };
  }
}

export interface Filled {
  readonly content: { readonly text: string } | { readonly fault: string };
  readonly steps: number;
}

export function fill(template: string, scope: object): Filled {
  const count = { steps: 0 };
  return { content: render(template, scope, count), steps: count.steps };
}

function render(template: string, scope: object, count: { steps: number }): Filled['content'] {
  try {
    const liquid = engine();
    const context = new Context(scope, liquid.options, { sync: true }, { liquid });
    countSteps(context, count);
    const text = String(liquid.renderSync(liquid.parse(template), context));
    if (text.length <= outputCharsMax) return { text };
    return { fault: `it gives more than ${outputCharsMax >> 20} MB` };
  } catch (error) {
    return { fault: faultOf(error) };
  }
}

/** The engine asks its limit of time before each step. */
function countSteps({ renderLimit }: Context, count: { steps: number }): void {
  const checkTime = renderLimit.check.bind(renderLimit);
  renderLimit.check = () => {
    if (++count.steps > stepsMax) throw new Error(`it takes more than ${stepsMax} steps`);
    checkTime();
  };
}

function faultOf(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  const words = message
    .replace(/, line:\d+, col:\d+$/, '')
    .replace(/^undefined variable: (.*)$/s, 'there is no $1')
    .replace(/^undefined filter: (.*)$/s, 'there is no filter $1')
    .replace(/^tag (".*") not found$/s, `there is no tag $1; there are ${tags.slice(2)}`)
    .replaceAll(/[\p{Cc}\s]+/gu, ' ')
    .slice(0, faultCharsMax);
  return LiquidError.is(error) ? `in its line ${error.token.getPosition()[0]}: ${words}` : words;
}
