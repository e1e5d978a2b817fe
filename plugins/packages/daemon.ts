/** Checks a package, and applies it like any other file. `templates/` does the same for templates. */
import { z } from 'zod';
import { commandSource } from '../../crdt/kinds/object.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';
import commands from './commands.ts';
import { confine } from './confine.ts';
import { inputOf, type Converted, type Given } from './input.ts';
import { checkSignature, signerFor } from './signature.ts';
import { deploy } from '../../daemon/operations/desired/run-apply.ts';
import { parse } from '../../daemon/operations/desired/compare-file.ts';
import { unknownRole } from '../../daemon/compose/read-project.ts';
import type { ApplyAnswer } from '../../daemon/answers/desired.ts';
import { newRolePuts } from '../../daemon/operations/hosts/first-role.ts';
import { objectIds } from '../../daemon/operations/object-ids.ts';
import { valueParam } from '../../daemon/operations/desired/file-edits.ts';
import { handle } from '../../daemon/operations/handle.ts';
import { isTemplateName } from './answers.ts';
import { changeCatalog, listTemplates } from './templates/catalogs.ts';
import { describeTemplate, installTemplate } from './templates/install.ts';
import { invalid } from '../../daemon/base/errors.ts';

const upload = z
  .base64()
  .max(Math.ceil(2 ** 20 / 3) * 4, 'exceeds 1 MiB')
  .optional();
const uploads = { content: upload, signature: upload, hints: upload, envFile: upload };
const operation = handle(commands.import, {
  params: { ...uploads, set: z.record(z.string().max(128), valueParam).default({}) },
  privilege: ({ unsigned, privileged }) =>
    (unsigned && 'import a package without an approved signer') ||
    (privileged ? 'give a template access to the hosts' : null),
  run: (context, given) =>
    given.content === undefined && isTemplateName(given.name)
      ? installTemplate(context, given)
      : run(context, given),
});

export default definePlugin({
  operations: (tools) => [
    operation,
    handle(commands['project catalog'], (context, given) => changeCatalog(context, tools, given)),
    handle(commands['project templates'], async (context, { word = '', project }) => {
      const list = await listTemplates(context, word);
      if (!isTemplateName(word)) return list;
      return { ...list, details: await describeTemplate(context, word, project) };
    }),
    handle(commands['project template-of'], (context, { project }) => {
      const { templateOrigins, gitProjects } = nodeOf(context).envView();
      return {
        template: (!gitProjects?.has(project) && templateOrigins?.get(project)?.template) || null,
      };
    }),
  ],
  neededBlobs: (node) => [...(node.envView().catalogs?.values() ?? [])].map(({ blob }) => blob),
});

async function run(context: OperationContext, given: Given): Promise<ApplyAnswer> {
  const node = nodeOf(context, given);
  if ((given.domain ?? given.tls) !== undefined || given.privileged)
    throw invalid('--domain, --tls and --privileged apply only to a template');
  await checkSignature(given);
  const { params: read, notes, send, inFile = (error) => error } = await inputOf(context, given);
  const options = { noPlan: false, noPush: false, pull: false, now: false, fileName: given.name };
  const made = read as Converted;
  const params = { ...given, ...options, ...made };
  const { whole, file, used } = await parse(context, node, params)
    .then((parsed) => ({ whole: parsed, ...confine(node, parsed, given, made) }))
    .catch((error: unknown) => Promise.reject(inFile(error)));
  const isShipped = given.content === undefined;
  const isTrusted = isShipped || given.unsigned;
  const { roles, secrets } = node.envView();
  const known = [...new Set([...roles.keys(), ...node.hosts().flatMap((host) => host.roles)])];
  const own = isTrusted && whole.roles.some(({ name }) => used.has(name)) ? whole.roles : [];
  for (const role of used) {
    if (![...known, params.firstRole, ...own.map(({ name }) => name)].includes(role))
      throw unknownRole(role, known);
    if (isTrusted) continue;
    const signer = await signerFor(given, role, roles.get(role)?.signers ?? []);
    if (given.dryRun) context.progress(`signed by ${signer}, approved by role ${role}`);
  }
  // New roles belong to no file, so updates keep their signers. Of existing roles, only the shipped group is completed.
  const extraPuts = own.flatMap((role) => {
    const id = roles.get(role.name)?.id;
    const puts = newRolePuts(id ?? objectIds(context, node)('role', role.name), role);
    const isPlain = isShipped && roles.get(role.name)?.includes === undefined;
    return puts.filter(({ pointer }) => !id || (isPlain && pointer.startsWith('/includes')));
  });
  // `down` keeps a database's data, which still requires its passwords, so they belong to no file either.
  for (const { name } of isShipped ? (file.secrets ?? []) : []) {
    const object = secrets.get(name)?.id ?? objectIds(context, node)('secret', name);
    extraPuts.push({ object, pointer: '/source', value: commandSource });
  }
  if (!given.dryRun) await send();
  const answer = await deploy(context, { ...params, extraPuts }, { file });
  const tags = file.services.filter(({ image }) => !isShipped && !image.includes('@sha256:'));
  const loose = tags.map(
    ({ image }) => `image ${image} has no digest, so a signature does not cover its contents`,
  );
  const absent = answer.absent.map(
    (one) => `${one} is no longer in the package: remove it with --prune`,
  );
  const warnings = [...new Set([...notes, ...loose, ...absent, ...answer.plan!.warnings])];
  return { ...answer, plan: { ...answer.plan!, warnings } };
}
