/** The page of one site, with its load balancers, request counts, certificates and DNS records. */
import { useComputed } from '@preact/signals';
import { certificateWords } from '../../operations/sites/certificate-words.ts';
import { dnsWords } from '../../operations/sites/dns-words.ts';
import type { CertificateRow, SiteDetails } from '../../operations/sites/site-answers.ts';
import { useAnswer } from '../data/answer.ts';
import { nowMs } from '../data/clock.ts';
import { consider } from '../deeds/deed.ts';
import { Problem } from '../parts/problem.tsx';
import { RightButton } from '../parts/right-button.tsx';
import { Sign } from '../parts/sign.tsx';
import type { Tone } from '../parts/tone.ts';
import { Words } from '../parts/words.tsx';
import { at, go } from '../route.ts';
import { lookEveryMs, toneOf } from './site-tones.ts';

interface PartProps {
  readonly site: SiteDetails;
  readonly tone: (state: string) => Tone;
}

export function SitePage({ name }: { readonly name: string }) {
  const turn = useComputed(() => String(Math.floor(nowMs.value / lookEveryMs)));
  const { answer, problem } = useAnswer<SiteDetails>('site/show', { site: name }, turn.value);
  const site = answer.value;
  const tone = (state: string): Tone => (problem.value === null ? toneOf(state) : 'unknown');
  return (
    <>
      <div class="over-list">
        <h1>{name}</h1>
        {site !== null && <RightButton onClick={() => remove(site.name)}>Remove</RightButton>}
      </div>
      <Problem text={problem.value} />
      {site === null && problem.value === null && <p class="muted">Loading…</p>}
      {site !== null && (
        <>
          <About site={site} tone={tone} />
          <Balancers site={site} tone={tone} />
          <Names site={site} tone={tone} />
        </>
      )}
    </>
  );
}

function About({ site, tone }: PartProps) {
  const { state, reason, todo, service, port, url, allow, aliases, failing } = site;
  const { protocol = 'http', users, stripPrefix } = site;
  return (
    <section class="card about" aria-label="State">
      <p>
        <Sign tone={tone(state)} /> {state}
        {reason !== null && <Words text={`: ${reason}${todo === null ? '' : `; ${todo}`}`} />}
      </p>
      <p>
        {url !== null && (
          <>
            <a href={url} target="_blank" rel="noreferrer">
              {url}
            </a>{' '}
          </>
        )}
        leads to <a href={at(['services', service])}>{service}</a>
        {port !== null && `, port ${port}`}, for {allow?.join(', ') ?? 'everybody'}
        {aliases.length > 0 && `; ${aliases.join(', ')} redirected`}
      </p>
      {protocol !== 'http' && <p>Protocol of the service: {protocol}</p>}
      {users !== undefined && <p>Password required; users: {users.join(', ')}</p>}
      {stripPrefix === true && <p>The path prefix is removed from requests.</p>}
      {failing.map(({ host, answer }) => (
        <p key={host}>
          <Sign tone="warn" /> the check fails on {host}: {answer}
        </p>
      ))}
    </section>
  );
}

function Balancers({ site: { name, hosts }, tone }: PartProps) {
  return (
    <section class="card about" aria-labelledby="balancers">
      <h2 id="balancers">Balancers</h2>
      {hosts.map(({ host, state, reason, count }) => (
        <p key={host}>
          <Sign tone={tone(state)} /> <a href={at(['hosts', host])}>{host}</a> {reason ?? state}
          {count !== null &&
            (name.startsWith(':')
              ? ` · ${count.requests.toLocaleString()} connections, ${count.open} open`
              : ` · ${count.requests.toLocaleString()} requests, ${count.errors.toLocaleString()} answered with 5xx, ${count.open} under way`)}
        </p>
      ))}
      <p class="muted">Each counts from its last start.</p>
    </section>
  );
}

function Names({ site: { certificates, names }, tone }: PartProps) {
  if (certificates.length + names.length === 0) return null;
  return (
    <section class="card about" aria-labelledby="names">
      <h2 id="names">Names and certificates</h2>
      {names.map((one) => (
        <p key={one.name}>
          <Sign tone={one.isRight ? tone('valid') : 'warn'} /> {dnsWords(one)}
        </p>
      ))}
      {certificates.map((row) => (
        <p key={row.name}>
          <Sign tone={tone(row.state)} /> certificate of {row.name}:{' '}
          <Words text={certificateWords(row, nowMs.value)} />{' '}
          {row.kind === 'acme' && row.state !== 'valid' && (
            <RightButton onClick={() => renew(row)}>Order now</RightButton>
          )}
        </p>
      ))}
    </section>
  );
}

function remove(site: string): void {
  consider({
    title: `Remove site ${site}`,
    call: 'site/rm',
    params: { site },
    word: 'Remove site',
    done: `Removed ${site}`,
    onDone: () => go(at(['sites'])),
  });
}

function renew({ name }: CertificateRow): void {
  consider({
    title: `Request a certificate for ${name}`,
    call: 'cert/renew',
    params: { name },
    about: [
      'Certificate authorities limit failed validations and issue only a few certificates per domain each week.',
    ],
    hasNoPlan: true,
    word: 'Request certificate',
    done: `Issued a new certificate for ${name}`,
  });
}
