/**
 * Finds a configuration that haproxy accepts. If haproxy rejects a site's custom lines, a certificate or an
 * administrator's edit, only that part is left out and reported.
 */
import type { DesiredBalancer } from '../schema/desired.ts';
import { withTrellisRules } from './adopted.ts';
import { readAdopted } from './adopted-haproxy.ts';
import type { HostProperties } from './config.ts';
import {
  blamedSite,
  draftFiles,
  computeFingerprint,
  type DraftInput,
  type Fingerprint,
} from './draft.ts';
import { type Files, validateFiles } from './generations.ts';
import { digest, files } from './labels.ts';
import { buildTlsFiles, type CertificateSource } from './tls-files.ts';
import { hostError } from '../../shared/host-error.ts';
import { mkdtempDisposable } from 'node:fs/promises';
import { join } from 'node:path';
import { requestRules } from './frontends.ts';
import { findHaproxy } from './process.ts';
import type { BalancerTrial } from '../schema/balancer-fact.ts';

export interface BalancerInput {
  readonly balancer: DesiredBalancer;
  readonly machine: HostProperties;
  readonly program: string;
  readonly held: CertificateSource;
  /** The last version of the administrator's configuration that haproxy accepted. */
  readonly lastGood: string | null;
}

export interface Draft extends DraftInput {
  readonly mark: Fingerprint;
  /**
   * Why each rejected part was left out of the configuration, keyed by site name, certificate file, or the path of the
   * administrator's configuration file.
   */
  readonly refusals: ReadonlyMap<string, string>;
}

/** Limits validation rounds. Each round excludes every part that haproxy's errors mention. */
const roundsMax = 8;
const rememberedMax = 2_000;

export class ConfigValidator {
  /** Rejection reasons by a hash of the rejected text, so that haproxy does not validate the same text again. */
  readonly #rejected = new Map<string, string>();

  /** Builds a draft configuration without the parts that haproxy is known to reject. */
  async draft({ balancer, machine, program, held, lastGood }: BalancerInput): Promise<Draft> {
    const refusals = new Map<string, string>();
    const isRefused = (name: string, text: string): boolean => {
      const reason = this.#rejected.get(digest(`${program} ${name} ${text}`));
      if (reason !== undefined) refusals.set(name, reason);
      return reason !== undefined;
    };
    // If haproxy rejects a site's custom lines, disable the site instead of serving it without them, because they may
    // restrict access.
    const sites = balancer.sites.map((site) =>
      site.include.length > 0 && isRefused(site.name, site.include.join('\n'))
        ? { ...site, pool: null, include: [] }
        : site,
    );
    const secure = buildTlsFiles(sites, {
      ...held,
      pem: (file, id) => {
        const pem = held.pem(file, id);
        return pem === null || isRefused(file, pem) ? null : pem;
      },
    });
    let adopted: string | null = null;
    if (balancer.adopted !== null) {
      const read = await readAdopted(balancer.adopted);
      const refusal = 'text' in read ? withTrellisRules(read.text, []).refusal : read.refusal;
      if (refusal !== null) refusals.set(balancer.adopted, refusal);
      const isGood = 'text' in read && refusal === null && !isRefused(balancer.adopted, read.text);
      adopted = isGood ? read.text : lastGood;
      if (adopted === null)
        throw hostError(
          `cannot use ${balancer.adopted}: ${refusals.get(balancer.adopted)}`,
          'fix the file, or stop using it with `trellis lb adopt --off`',
        );
    }
    const input = { balancer: { ...balancer, sites }, machine, program, secure, adopted };
    return { ...input, mark: computeFingerprint(input), refusals };
  }

  /**
   * Passes the configuration to `put`, which returns haproxy's validation error, and retries without the offending
   * parts until haproxy accepts it. Rejects if an error is not about a part that can be left out.
   */
  async accept(
    input: BalancerInput,
    put: (all: Files) => Promise<string | null>,
  ): Promise<{ readonly draft: Draft; readonly files: Files }> {
    for (let round = 1; ; round++) {
      const draft = await this.draft(input);
      const all = draftFiles(draft, draft.mark);
      const refusal = await put(all);
      if (refusal === null) return { draft, files: all };
      const known = this.#rejected.size;
      if (known > rememberedMax) this.#rejected.clear();
      for (const message of refusal.split('\n')) this.#blame(message, draft, all, input);
      if (this.#rejected.size === known || round === roundsMax)
        throw hostError(
          `haproxy rejected the new configuration and keeps the previous one: ${refusal.split('\n')[0]?.slice(0, 300)}`,
          input.balancer.adopted === null
            ? 'undo the last site change, which `trellis history` shows'
            : `check the files that ${input.balancer.adopted} refers to, or undo the last site change, which \`trellis history\` shows`,
        );
    }
  }

  #blame(message: string, draft: Draft, all: Files, { balancer, lastGood }: BalancerInput): void {
    const refuse = (name: string, text: string, reason: string): void =>
      void this.#rejected.set(digest(`${draft.program} ${name} ${text}`), reason.slice(0, 400));
    const config = all[files.config] ?? '';
    const blamed = blamedSite(message, config, draft.balancer.sites);
    const certificate = [...draft.secure.certificates].find(([file]) => message.includes(file));
    if (blamed !== null)
      refuse(blamed.site.name, blamed.site.include.join('\n'), blamed.publicReason);
    else if (certificate !== undefined) refuse(...certificate, message);
    else if (balancer.adopted !== null && draft.adopted !== null && draft.adopted !== lastGood)
      refuse(
        balancer.adopted,
        draft.adopted,
        withOriginalLineNumbers(message, config, draft.adopted),
      );
  }
}

/**
 * Converts line numbers in a haproxy message, which include the lines that Trellis inserted, to line numbers in the
 * administrator's file.
 */
export function withOriginalLineNumbers(message: string, config: string, own: string): string {
  return message.replace(/(?:parsing )?\[haproxy\.cfg:(\d+)\] ?:?/, (_, number: string) => {
    const start = (line: string): string => line.trim().split(' crt-list ')[0] ?? '';
    const before = config.split('\n').slice(0, Number(number)).map(start);
    const line = before.at(-1) ?? '';
    const nth = before.filter((one) => one === line).length;
    const places = own.split('\n').flatMap((one, at) => (start(one) === line ? [at + 1] : []));
    return places[nth - 1] === undefined ? `\`${line}\`:` : `line ${places[nth - 1]}:`;
  });
}

export type Trial = Pick<DesiredBalancer, 'sites' | 'trust' | 'adopted'>;

const refusalsMax = 10;

/** Validates a proposed configuration with haproxy before it is applied, without affecting the running load balancer. */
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
