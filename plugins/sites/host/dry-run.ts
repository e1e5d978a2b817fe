/** Validates a proposed configuration with haproxy before it is applied, without affecting the running load balancer. */
import { mkdtempDisposable } from 'node:fs/promises';
import { join } from 'node:path';
import type { DesiredSite } from '../schema/desired.ts';
import { withOriginalLineNumbers } from './config-validator.ts';
import { readAdopted } from './adopted-haproxy.ts';
import { withTrellisRules } from './adopted.ts';
import { blamedSite, draftFiles, computeFingerprint } from './draft.ts';
import { requestRules } from './frontends.ts';
import { validateFiles } from './generations.ts';
import { files } from './labels.ts';
import { findHaproxy } from './process.ts';
import { buildTlsFiles } from './tls-files.ts';
import type { BalancerTrial } from '../schema/balancer-fact.ts';

export interface Trial {
  readonly sites: readonly DesiredSite[];
  readonly trust: readonly string[];
  /** The path of the administrator's haproxy configuration to merge with, if any. */
  readonly adopted: string | null;
}

const refusalsMax = 10;

export async function tryOut(stateDir: string, trial: Trial): Promise<BalancerTrial> {
  const program = await findHaproxy();
  const read = trial.adopted === null ? { text: null } : await readAdopted(trial.adopted);
  const text = 'text' in read ? read.text : null;
  const shared = text === null ? null : withTrellisRules(text, requestRules(trial, true));
  const outcome = {
    isTried: program !== null,
    insertions: shared?.insertions ?? [],
    withoutIpv6: shared?.withoutIpv6 ?? [],
  };
  const refusal = 'refusal' in read ? read.refusal : (shared?.refusal ?? null);
  if (refusal !== null) return { ...outcome, refusals: [{ site: null, reason: refusal }] };
  if (program === null) return { ...outcome, refusals: [] };
  const sites = trial.sites.map((site) => ({ ...site, pool: null }));
  const input = {
    balancer: { sites, pools: [], trust: trial.trust },
    machine: { ...program, socket: '/run/trial.sock', hasIpv6: false, taken: new Set<number>() },
    program: program.stamp,
    secure: buildTlsFiles(sites, { pem: () => null, thumbprint: null, isHere: () => false }),
    adopted: text,
  };
  const all = draftFiles(input, computeFingerprint(input));
  const config = all[files.config] ?? '';
  await using dir = await mkdtempDisposable(join(stateDir, 'trial-'));
  const errors = await validateFiles(dir.path, all);
  const refusals = (errors?.split('\n') ?? []).slice(0, refusalsMax).map((message) => {
    const blamed = blamedSite(message, config, sites);
    if (blamed !== null) return { site: blamed.site.name, reason: blamed.reason };
    const reason = withOriginalLineNumbers(message, config, text ?? '').slice(0, 300);
    return { site: null, reason };
  });
  return { ...outcome, refusals };
}
