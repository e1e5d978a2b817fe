/** Finds the values of secrets that only one host has in its vault files. */
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { CopySurvey, SoleCopy } from '../../../daemon/sdk/storage.ts';
import { versionsInUse } from './needs.ts';
import { digestOf, secretsTopic, type SecretsFact } from './status.ts';

export async function soleSecretCopies(
  host: HostView,
  survey: CopySurvey,
): Promise<readonly SoleCopy[]> {
  const inUse = versionsInUse(survey.node);
  if (inUse.size === 0) return [];
  const { value, ageMs } = await survey.own(secretsTopic);
  const own = value ?? undefined;
  if (own?.stored === 0) return [];
  const others = (await survey.others(secretsTopic)).flatMap((one) => one.value ?? []);
  const enough = [own?.digest, digestOf([...inUse.keys()])];
  if (others.some(({ digest }) => enough.includes(digest))) return [];
  const lacks = (name: string, { isVault, lacking }: SecretsFact): boolean =>
    !isVault || lacking.includes(name);
  const names = [...new Set([...inUse.values()].map(({ name }) => name))]
    .filter((name) => own?.lacking.includes(name) !== true)
    .filter((name) => others.every((other) => lacks(name, other)))
    .toSorted();
  return [
    {
      what:
        names.length === 0
          ? 'previous values of secrets'
          : `the values of secrets ${listed(names, names.length)}`,
      details:
        own === undefined
          ? `${host.name} has not reported its vault, and no other online host has stored them`
          : 'no other online host has stored them',
      todo:
        ageMs === null
          ? 'run `trellis login`, and wait until `trellis secret vault` shows another open vault host, which must not have `voter=never`'
          : `bring ${host.name} or another vault host back online`,
    },
  ];
}
