/** Keeps `{{secret.NAME}}` as a reference where the Compose file spells it out. All other templates stay literal text. */
import type { DesiredFields, ServiceReading } from '../reading.ts';

/** A reference after `literal` has escaped it. */
const escapedReference = /\{\{braces\}\}( {0,8}secret\.[\w.:-]{1,200} {0,8}\}\})/g;

export function withWrittenReferences(
  service: ServiceReading,
  fields: DesiredFields,
): DesiredFields {
  const restored = ['env', 'command'].flatMap((field) => {
    if (fields[field] === undefined) return [];
    const origin = field === 'env' ? 'environment' : field;
    const text = JSON.stringify(fields[field]).replaceAll(escapedReference, (whole, rest) => {
      const reference = `{{${String(rest)}`;
      // With spaces, it is more likely a template of the application. The value of a variable is never a template.
      const isWritten =
        !reference.includes(' ') &&
        JSON.stringify(service.node(origin) ?? null).includes(reference) &&
        !Object.values(service.variables).some((value) => value.includes(reference));
      if (isWritten) return reference;
      const words = `passes ${reference} on as text; to use the secret, write the reference without spaces in the Compose file itself`;
      service.fieldWarning(origin, words);
      return whole;
    });
    return [[field, JSON.parse(text) as unknown] as const];
  });
  return { ...fields, ...Object.fromEntries(restored) };
}
