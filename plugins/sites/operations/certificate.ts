/** `trellis cert …`: manages the TLS certificates of sites. */
import { z } from 'zod';
import { listed } from '../../../crdt/listed.ts';
import { certificateId } from '../schema/certificate-id.ts';
import { readDomain } from '../../../crdt/addresses/site-name.ts';
import { certificatePointer } from '../schema/site-settings.ts';
import { covers, readCertificate, type SiteCertificate } from '../certificates/pem.ts';
import { needsOf } from '../certificates/status.ts';
import { formatUtcMinute } from '../certificates/alerts.ts';
import { invalid, refuse } from '../../../daemon/base/errors.ts';
import commands from '../commands.ts';
import { memberOf, nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { certificateRows, isSettled } from './certificate-rows.ts';
import type { CertificatePutAnswer, CertificateRow } from './site-answers.ts';
import { certificatesKey } from '../certificates/certificates.ts';
import { flagOf } from '../../../crdt/file/field-reader.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { isHome } from '../../../daemon/member/self.ts';
import { nearestHost, runOn } from '../../../daemon/operations/find-host.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { notFound } from '../../../daemon/base/only-match.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { editAndPlan, type EditOptions } from '../../../daemon/operations/planning/planning.ts';
import { editDocument, tryDocument } from '../../../daemon/operations/edit-document.ts';

const pem = z.string().max(200_000);
/** Whether a certificate cannot have this name, because it has another meaning in a site's `tls` setting. */
function isReserved(name: string): boolean {
  return ['acme', 'none', 'auto', 'letsencrypt'].includes(name) || flagOf(name) !== null;
}

const uploadedMax = 200;
/** Allowance for clock skew when checking that a certificate is already valid. */
const earlyMsMax = 300_000;

export function certificateOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['cert ls'], (context, given) => {
      const rows = certificateRows(memberOf(context, given), context.clock.wallMs());
      return [...rows.values()].toSorted((a, b) => a.name.localeCompare(b.name));
    }),
    handle(commands['cert put'], {
      params: { chain: pem, key: pem.default('') },
      run: (context, given) => put(context, tools, given),
    }),
    handle(commands['cert store'], {
      params: { chain: pem, key: pem },
      run: ({ clock }, { name, chain, key }) => {
        tools.plugin(certificatesKey).upload(name, usable(`${chain}\n${key}`, clock.wallMs()));
        return null;
      },
    }),
    handle(commands['cert rm'], remove),
    handle(commands['cert renew'], (context, given) => renew(context, tools, given)),
  ];
}

type Named = ParamsOf<(typeof commands)['cert renew']>;

async function put(
  context: OperationContext,
  tools: HostTools,
  given: Named & { readonly chain: string; readonly key: string },
): Promise<CertificatePutAnswer> {
  const node = nodeOf(context, given);
  const { name } = given;
  const known = Object.keys(node.envView().siteSettings?.certificates ?? {});
  if (isReserved(name))
    throw invalid(`a certificate cannot be named ${name}, which is a reserved value of \`tls\``);
  if (!known.includes(name) && known.length >= uploadedMax)
    throw invalid(`the limit of ${uploadedMax} uploaded certificates has been reached`);
  const id = certificateId(name, '');
  const read = usable(`${given.chain}\n${given.key}`, context.clock.wallMs());
  const { domains = [] } = needsOf(node.committedPlan()?.inputs).get(id) ?? {};
  const lost = domains.filter((domain) => !covers(read.names, domain));
  if (lost.length > 0)
    throw invalid(
      `certificate ${name} is used for ${listed(lost)}, but the new one covers only ${listed(read.names)}`,
    );
  const edit = settingEdit(name, read.fingerprint);
  tryDocument(context, edit);
  const params = { name, chain: given.chain, key: given.key };
  if (isHome(node)) tools.plugin(certificatesKey).upload(name, read);
  else await runOn(context, nearestHost(node), callOf('cert/store', params));
  const receipt = await editDocument(context, edit);
  const certificate = await waitUntilActive(context, id, given.timeoutMs);
  const warnings = read.lacksChain
    ? [
        "the upload does not include the issuer's intermediate certificates, so many clients will reject it: upload the full chain",
      ]
    : [];
  return { ...receipt, warnings, certificate };
}

function settingEdit(name: string, value: string | null) {
  const puts = [{ object: 'settings' as const, pointer: certificatePointer(name), value }];
  return { message: `${value === null ? 'remove' : 'put'} certificate ${name}`, puts };
}

function usable(text: string, nowMs: number): SiteCertificate {
  const read = readCertificate(text);
  if ('fault' in read) throw invalid(`the certificate cannot be used: ${read.fault}`);
  if (read.untilMs <= nowMs)
    throw invalid(`the certificate expired at ${formatUtcMinute(read.untilMs)}`);
  if (read.fromMs > nowMs + earlyMsMax)
    throw invalid(`the certificate is not valid until ${formatUtcMinute(read.fromMs)}`);
  return read;
}

function waitUntilActive(
  context: OperationContext,
  id: string,
  timeoutMs: number,
): Promise<CertificateRow> {
  const node = nodeOf(context);
  return pollUntil(context, {
    timeoutMs,
    check: () => {
      const row = certificateRows(node, context.clock.wallMs()).get(id);
      return row?.state === 'valid' && isSettled(node, row) ? row : null;
    },
    timedOut: () => ({
      what: 'distributing the certificate to the load balancers',
      todo: 'it continues in the background; run `trellis cert ls` and `trellis lb show` to check its progress',
    }),
  });
}

function remove(context: OperationContext, given: EditOptions & Named): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const { name } = given;
  const { sites, siteSettings } = node.envView();
  if (needsOf(node.committedPlan()?.inputs).has(certificateId('acme', name)))
    refuse(
      `the certificate for ${name} is ordered automatically for a site`,
      'set `tls: off` on the site, or remove the site',
    );
  if (!Object.hasOwn(siteSettings?.certificates ?? {}, name))
    throw notFound('certificate', name, 'trellis cert ls');
  const users = [...sites.values()].filter(({ tls }) => tls === name).map((site) => site.name);
  if (users.length > 0)
    refuse(
      `certificate ${name} is used by ${listed(users)}`,
      'assign another certificate to those sites first',
    );
  const actions = [`remove certificate ${name}; hosts delete its key after one hour`];
  return editAndPlan(context, { ...given, actions, noPlan: true }, settingEdit(name, null));
}

/** Renews a certificate on one of the domain's load balancers, so that the private key is generated where it is used. */
async function renew(
  context: OperationContext,
  tools: HostTools,
  given: Named,
): Promise<CertificateRow> {
  const node = nodeOf(context, given);
  const name = readDomain(given.name) ?? given.name;
  const id = certificateId('acme', name);
  const need = needsOf(node.committedPlan()?.inputs).get(id);
  if (need === undefined) throw notFound('ACME certificate', name, 'trellis cert ls');
  if (need.hosts.includes(node.self.host)) {
    context.progress(`renewing the certificate for ${name}`);
    await tools.plugin(certificatesKey).renew(id);
    return await waitUntilActive(context, id, given.timeoutMs);
  }
  const balancer = node
    .hosts()
    .find((host) => need.hosts.includes(host.id) && host.liveness === 'alive');
  if (balancer === undefined)
    refuse(`no load balancer for ${name} is online`, 'run `trellis lb show` for details');
  return await runOn(context, balancer, callOf('cert/renew', { name, timeoutMs: given.timeoutMs }));
}
