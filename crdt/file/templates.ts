/**
 * Parses `{{…}}` templates in environment values and command arguments. Only expressions that start with a letter are
 * templates, so other tools' syntax, such as `{{.Names}}`, passes through unchanged.
 */
import { valueNameError } from '../files/names.ts';
import { secretNameError } from '../files/secrets.ts';

export type TemplateRef =
  | { readonly kind: 'service-host'; readonly service: string }
  | { readonly kind: 'service-address'; readonly service: string }
  | { readonly kind: 'service-port'; readonly service: string; readonly port: string }
  | { readonly kind: 'host-name' }
  | { readonly kind: 'host-meta'; readonly key: string }
  | { readonly kind: 'value'; readonly name: string }
  /** Stands for a literal `{{` that must not start a template expression; see `literal`. */
  | { readonly kind: 'braces' }
  | { readonly kind: 'secret'; readonly name: string };

export type TemplatePart = string | TemplateRef;

export interface ParsedTemplate {
  readonly parts: readonly TemplatePart[];
  /** Error messages for the author. Invalid expressions are kept as literal text. */
  readonly errors: readonly string[];
}

const expression = /\{\{\s*([A-Za-z][^{}]*?)\s*\}\}/g;
const unclosed = /\{\{\s*(services|host|config|secret)\b(?![^{}]*\}\})/;

/** Splits a string into literal text and references. A string without templates costs a single search. */
export function parseTemplate(text: string): ParsedTemplate {
  if (!text.includes('{{')) return { parts: [text], errors: [] };
  const parts: TemplatePart[] = [];
  const errors: string[] = [];
  let end = 0;
  for (const match of text.matchAll(expression)) {
    if (match.index > end) parts.push(text.slice(end, match.index));
    end = match.index + match[0].length;
    const parsed = parseReference(match[1] ?? '');
    if (typeof parsed === 'string') {
      errors.push(parsed);
      parts.push(match[0]);
    } else {
      parts.push(parsed);
    }
  }
  if (end < text.length) parts.push(text.slice(end));
  const open = unclosed.exec(text);
  if (open !== null) errors.push(`{{${open[1]}… has no closing }}`);
  return { parts, errors };
}

export function renderTemplate(text: string, resolve: (ref: TemplateRef) => string): string {
  if (!text.includes('{{')) return text;
  return parseTemplate(text)
    .parts.map((part) => (typeof part === 'string' ? part : resolve(part)))
    .join('');
}

const braces = '{{braces}}';

/** Escapes a string so that rendering it as a template returns it unchanged. */
export function literal(text: string): string {
  return text.replaceAll(/\{\{(?=\s*[A-Za-z])/g, braces);
}

export function referencesOf(texts: Iterable<string>): TemplateRef[] {
  const refs: TemplateRef[] = [];
  for (const text of texts) {
    if (!text.includes('{{')) continue;
    for (const part of parseTemplate(text).parts) if (typeof part !== 'string') refs.push(part);
  }
  return refs;
}

export interface ServiceReference {
  readonly service: string;
  readonly port?: string | undefined;
}

export function serviceReferencesOf(texts: Iterable<string>): ServiceReference[] {
  return referencesOf(texts).filter((ref) => 'service' in ref);
}

export function valuesIn(texts: Iterable<string>): string[] {
  return referencesOf(texts).flatMap((ref) => (ref.kind === 'value' ? ref.name : []));
}

export function secretsInTexts(texts: Iterable<string>): string[] {
  return referencesOf(texts).flatMap((ref) => (ref.kind === 'secret' ? ref.name : []));
}

/** Replaces only the references to secrets. Health check commands are not templates, and keep all other braces. */
export function renderSecrets(text: string, resolve: (name: string) => string): string {
  return text.replaceAll(expression, (whole, inner: string) => {
    const ref = parseReference(inner);
    return typeof ref !== 'string' && ref.kind === 'secret' ? resolve(ref.name) : whole;
  });
}

function namedReference(kind: 'secret' | 'value', inner: string): TemplateRef | string {
  const name = inner.split('.').slice(1).join('.');
  const fault = kind === 'secret' ? secretNameError(name) : valueNameError(name);
  if (fault === null) return { kind, name };
  return `{{${inner}}} is not a valid ${kind} name; filters and conditions are only available in file templates`;
}

function parseReference(inner: string): TemplateRef | string {
  const [group, name, field, port, ...rest] = inner.split('.');
  if (inner === 'braces') return { kind: 'braces' };
  if (group === 'roles' || (group === 'services' && field === 'instances'))
    return `{{${inner}}} is a list, and lists are only available in file templates`;
  if (group === 'secret') return namedReference('secret', inner);
  if (group === 'config') return namedReference('value', inner);
  if (group === 'host') return hostReference(inner);
  if (group !== 'services') {
    return `{{${inner}}} is unknown; use config.NAME, secret.NAME, services.NAME.host, services.NAME.ports.PORT, services.NAME.address, host.name or host.meta.KEY`;
  }
  if (name === undefined || name === '' || rest.length > 0)
    return `{{${inner}}} is not a valid service reference`;
  if (field === 'host' && port === undefined) return { kind: 'service-host', service: name };
  if (field === 'address' && port === undefined) return { kind: 'service-address', service: name };
  if (field === 'ports' && port !== undefined && port !== '') {
    return { kind: 'service-port', service: name, port };
  }
  return `{{${inner}}} is unknown; the fields of a service are host, ports.PORT and address`;
}

function hostReference(inner: string): TemplateRef | string {
  if (inner === 'host.name') return { kind: 'host-name' };
  const key = /^host\.meta\.(.+)$/.exec(inner)?.[1];
  if (key !== undefined) return { kind: 'host-meta', key };
  return `{{${inner}}} is unknown; the fields of the host are name and meta.KEY`;
}
