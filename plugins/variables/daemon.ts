/** Lists and changes the variables of a project. */
import { z } from 'zod';
import commands, { type VariableRow } from './commands.ts';
import { apply } from '../../daemon/sdk/apply.ts';
import { literal, parseTemplate } from '../../crdt/file/templates.ts';
import { definePlugin } from '../../daemon/plugin.ts';
import { handle } from '../../daemon/sdk/operations.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { servicesOfProject } from '../../daemon/sdk/services.ts';
import { firstOf } from '../../crdt/listed.ts';
import { compareText } from '../../crdt/codec.ts';
import type { EnvView } from '../../crdt/model.ts';
import type { Service } from '../../crdt/objects.ts';
import type { Edit, LeafPut } from '../../crdt/document/leaves.ts';
import { invalid } from '../../daemon/errors.ts';
import { variablesPointer, localVariables } from '../../crdt/file/project-origin.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import { shortSource } from '../../crdt/file/edit-message.ts';
import { objectInFile } from '../../crdt/kinds/object.ts';

const changeSchema = z.strictObject({
  service: z.string().max(200),
  name: z.string().min(1).max(200),
  value: z.string().max(65_536).nullable().describe('Null removes the variable.'),
  origin: z
    .enum(['file', 'local', 'secret'])
    .optional()
    .describe('By default a variable keeps its origin, and a new one gets `file`.'),
});

type VariableChange = z.infer<typeof changeSchema>;

export default definePlugin({
  operations: () => [
    handle(commands['project variables'], (context, given) => {
      const node = nodeOf(context, given);
      return servicesOfProject(node, given.source)
        .flatMap((service) => rowsOf(node.envView(), service))
        .map((row) => (context.isViewer === true ? { ...row, value: null } : row))
        .toSorted((a, b) => compareText(a.service, b.service) || compareText(a.name, b.name));
    }),
    handle(commands['project set-variables'], {
      params: { variables: z.array(changeSchema).min(1).max(1_000) },
      run: async (context, { variables, ...given }) => {
        const node = nodeOf(context, given);
        const all = servicesOfProject(node, given.source);
        const secrets = new Map<string, string>();
        const edits = [...Map.groupBy(variables, ({ service }) => service)].map(([name, own]) => {
          const before = all.find((one) => one.name === name);
          if (before === undefined) throw invalid(`${given.source} has no service named ${name}`);
          return { before, ...changed(node.envView(), before, own, secrets) };
        });
        const created = [...secrets.keys()].filter((name) => !node.envView().secrets.has(name));
        const params = {
          ...given,
          fileName: `the variables of ${given.source}`,
          was: fileText(edits.map(({ before }) => before)),
          text: fileText(
            edits.map(({ after }) => after),
            created,
          ),
          secrets: Object.fromEntries(secrets),
          extraPuts: edits.flatMap(({ puts }) => puts),
        };
        const names = firstOf([...new Set(variables.map(({ name }) => name))]);
        const message = `project ${shortSource(given.source)}: change ${names}`.slice(0, 400);
        const beforeWrite = (edit: Edit): Edit => ({ ...edit, message });
        // A newer image with the same tag on this host must not be deployed along with a variable.
        return await apply(context, params, { hasImages: true, beforeWrite });
      },
    }),
  ],
});

function rowsOf(view: EnvView, { name: service, env }: Service): VariableRow[] {
  const local = localVariables(view, service);
  return Object.entries(env).map(([name, text]) => {
    const [first, ...rest] = parseTemplate(text).parts;
    if (typeof first === 'object' && first.kind === 'secret' && rest.length === 0)
      return { service, name, origin: 'secret', value: first.name };
    const value = text.replaceAll('{{braces}}', '{{');
    return { service, name, origin: local.includes(name) ? 'local' : 'file', value };
  });
}

/** Applies changes to a service, and adds the new values of secrets to `secrets`, in base64. */
function changed(
  view: EnvView,
  service: Service,
  changes: readonly VariableChange[],
  secrets: Map<string, string>,
): { readonly after: Service; readonly puts: readonly LeafPut[] } {
  const rows = rowsOf(view, service);
  const env = new Map(Object.entries(service.env));
  const before = localVariables(view, service.name).toSorted();
  const local = new Set(before);
  for (const { name, value, ...change } of changes) {
    const old = rows.find((row) => row.name === name);
    const origin = change.origin ?? old?.origin ?? 'file';
    if (value === null) env.delete(name);
    else if (origin === 'secret') {
      const secret = old?.origin === 'secret' ? old.value! : unusedSecretName(view, service, name);
      const encoded = Buffer.from(value).toString('base64');
      if ((secrets.get(secret) ?? encoded) !== encoded)
        throw invalid(`several variables use secret ${secret}, so they need the same value`);
      secrets.set(secret, encoded);
      env.set(name, `{{secret.${secret}}}`);
    } else {
      env.set(name, escaped(value, env.get(name)));
      if (origin === 'local') local.add(name);
      else local.delete(name);
    }
  }
  const value = [...local].toSorted();
  const put = { object: 'settings', pointer: variablesPointer(service.name), value } as const;
  return {
    after: { ...service, env: Object.fromEntries(env) },
    puts: isSameValue(before, value) ? [] : [put],
  };
}

/** A new variable must not replace the value of a secret that something else uses. */
function unusedSecretName(view: EnvView, { source }: Service, variable: string): string {
  const base = `${shortSource(source)}.${variable}`.replaceAll(/[^\w.-]/g, '_');
  let name = base;
  for (let number = 2; view.secrets.has(name); number++) name = `${base}-${number}`;
  return name;
}

/** As in a Compose file, braces are text, except around a secret or a reference that the value already had. */
function escaped(value: string, previous = ''): string {
  return value
    .split(/(\{\{[^{}]*\}\})/)
    .map((part, i) =>
      i % 2 === 1 && (part.startsWith('{{secret.') || previous.includes(part))
        ? part
        : literal(part),
    )
    .join('');
}

function fileText(services: readonly Service[], secrets: readonly string[] = []): string {
  return JSON.stringify({
    apiVersion: 'trellis/v1',
    services: Object.fromEntries(services.map((one) => [one.name, objectInFile('service', one)])),
    secrets: Object.fromEntries(secrets.map((name) => [name, {}])),
  });
}
