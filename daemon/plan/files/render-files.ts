/**
 * Renders the config files for one host: those mounted into its containers, and those installed on the host itself
 * because of its roles. All functions in this module are pure.
 */
import { encode } from '../../../crdt/codec.ts';
import { bodyFor, type ResolvedInputs, type ResolvedFile } from '../../../crdt/files/model.ts';
import { hex } from '../../../crdt/ids.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import type {
  ContainerFiles,
  DesiredFile,
  HostFile,
  InstanceFiles,
  MountedFile,
  ViewFiles,
} from '../../../plugins/files-api.ts';
import type { RenderInput } from '../render/render-input.ts';
import { contentOf, ownerError, secretsInTemplate, type Content } from './file-content.ts';
import { ValueResolver, type Resolution } from './resolve-values.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { mountPathOf } from '../../../crdt/files/secrets.ts';
import type { SecretContent } from '../../../plugins/secrets-api.ts';
import { listsFor, type ListSources } from './member-lists.ts';

const hashChars = 16;

type Rendering = Pick<RenderInput, 'env' | 'self' | 'sha256'> & ListSources;

function hashOf(value: unknown, input: Rendering): string {
  return hex(input.sha256(encode(value))).slice(0, hashChars);
}

/**
 * Caches the hashes of rendered files, which can be up to a megabyte each. The content objects used as keys stay the
 * same while a plan is active.
 */
const hashes = new WeakMap<Content, string>();

function desiredFile(
  file: ResolvedFile,
  given: ResolvedInputs,
  input: Rendering,
): DesiredFile | string {
  const { name, mode, owner, drift } = file;
  const { env, self } = input;
  const host = { env, name: self.name, meta: self.meta, ...listsFor(file, input) };
  const content = contentOf(file, given, host);
  if ('fault' in content) return content.fault;
  const text = bodyFor(file, self.meta)?.template ?? '';
  const secrets = secretsInTemplate(text, given);
  if (secrets.length > 0) {
    const template = { text, given: { values: given.values, services: given.services }, host };
    return secretFile({ name, mode, owner }, { secrets, template }, input);
  }
  const hash = hashes.get(content) ?? hashOf([content, mode, owner], input);
  hashes.set(content, hash);
  return { name, content, hash, mode: Number.parseInt(mode, 8), owner, isKept: drift === 'keep' };
}

function secretFile(
  { name, mode, owner }: Pick<ResolvedFile, 'name' | 'mode' | 'owner'>,
  content: SecretContent,
  input: Rendering,
): DesiredFile {
  const hash = hashOf([content, mode, owner], input);
  return { name, content, hash, mode: Number.parseInt(mode, 8), owner, isKept: false };
}

export function containerFiles(service: Service, input: Rendering): InstanceFiles {
  const { files: mounts = [], secrets = [], given, reload = 'HUP' } = service;
  if (mounts.length + secrets.length === 0) return {};
  const files: MountedFile[] = [];
  const failed = (fault: string): InstanceFiles => ({
    files: { files: [], hash: '', reload, fault },
  });
  for (const { file: name, mount } of mounts) {
    const file = given?.files.find((one) => one.name === name);
    if (given === undefined || file === undefined)
      return failed(`the plan does not contain the file ${name}`);
    const made = ownerError(file) ?? desiredFile(file, given, input);
    if (typeof made === 'string') return failed(made);
    files.push({ ...made, mount, onChange: file.onChange });
  }
  for (const mount of secrets) {
    const { secret: name, mode = '0444', owner = 'root', onChange = 'restart' } = mount;
    const secret = given?.secrets?.find((one) => one.name === name);
    if (secret === undefined) return failed(`the plan does not contain the secret ${name}`);
    const file = secretFile({ name, mode, owner }, { secrets: [secret] }, input);
    files.push({ ...file, mount: mountPathOf(mount), onChange });
  }
  const hash = hashOf(
    files.map((one) => one.hash),
    input,
  );
  return { files: { files, hash, reload } };
}

/**
 * Returns the settings of mounted config files that can only be changed by recreating the container, for inclusion in
 * the container's spec hash. Returns an empty object if there are no files, so that the hash of such containers is
 * unaffected.
 */
export function immutableFileSettings(of: ContainerFiles | undefined): object {
  if (of === undefined) return {};
  const lasting = of.files.map(({ name, mount, isKept, onChange, hash, content }) => [
    name,
    mount,
    isKept,
    onChange === 'restart' ? hash : '',
    // A file with secrets is mounted from another directory.
    ...('secrets' in content ? ['secret'] : []),
  ]);
  return { files: lasting };
}

/** Resolves the values for each file that is installed directly on hosts, by file name. */
export const givenToHosts = memoized((inputs: PlanInputs): ReadonlyMap<string, Resolution> => {
  const supply = new ValueResolver(inputs);
  const placed = (inputs.configFiles ?? []).filter(({ path }) => path !== undefined);
  return new Map(placed.map(({ name }) => [name, withoutVolatile(supply.forFile(name))]));
});

function withoutVolatile(given: Resolution): Resolution {
  const secret = 'lack' in given ? undefined : given.secrets?.find(({ isVolatile }) => isVolatile);
  if (secret === undefined) return given;
  return { lack: `secret ${secret.name} is volatile and cannot be written to a host's disk` };
}

export function hostFiles(input: Rendering): ViewFiles {
  const { inputs, self } = input;
  if (inputs.configFiles === undefined) return {};
  const roles = inputs.hosts.find(({ id }) => id === self.id)?.roles ?? [];
  const files = inputs.configFiles.flatMap((file): HostFile[] => {
    const { name, path, role = '' } = file;
    const given = givenToHosts(inputs).get(name);
    if (path === undefined || given === undefined || !roles.includes(role)) return [];
    const made = 'lack' in given ? given.lack : desiredFile(file, given, input);
    return [typeof made === 'string' ? { name, path, fault: made } : { ...made, path }];
  });
  return files.length === 0 ? {} : { hostFiles: files };
}
