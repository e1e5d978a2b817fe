/** Exports a service's references to secrets as variables and external secrets, so that the file has no values. */
import { mountPathOf } from '../../files/secrets.ts';
import type { Service } from '../../objects.ts';
import { withoutUndefined, type DesiredFields } from '../reading.ts';
import { rightsOf } from '../secrets/mounts.ts';
import type { ExportContext } from './data.ts';

/** Returns `${VARIABLE}` for a secret, and records the variable for `x-trellis.secrets`. */
export function variableFor(secret: string, { project, variables }: ExportContext): string {
  const own = shortName(secret, project);
  const name = /^[A-Za-z_]\w*$/.test(own) ? own : own.replaceAll(/^(?=\d)|\W/g, '_').toUpperCase();
  return `\${${keyFor(secret, name, variables)}}`;
}

export function secretMountsIn(
  { secrets = [] }: Service,
  context: ExportContext,
): readonly (string | DesiredFields)[] {
  // Compose has no field for `onChange`, so such mounts are exported under `x-trellis`.
  return secrets
    .filter(({ onChange }) => onChange === undefined)
    .map((mount) => {
      const name = shortName(mount.secret, context.project).replaceAll(':', '_');
      const source = keyFor(mount.secret, name, context.secrets);
      const { uid, gid } = rightsOf(mount);
      const target = mountPathOf(mount);
      const fields = withoutUndefined({
        target: target === `/run/secrets/${source}` ? undefined : target,
        uid: uid?.toString(),
        gid: gid?.toString(),
        mode: mount.mode,
      });
      return Object.keys(fields).length === 0 ? source : { source, ...fields };
    });
}

function shortName(secret: string, project: string): string {
  return secret.startsWith(`${project}.`) ? secret.slice(project.length + 1) : secret;
}

/** Returns the key that stands for a secret in `keys`, adding `name` or a numbered variant of it if there is none. */
function keyFor(secret: string, name: string, keys: Map<string, string>): string {
  let key = name;
  for (let number = 2; (keys.get(key) ?? secret) !== secret; number++) key = `${name}_${number}`;
  keys.set(key, secret);
  return key;
}
