/**
 * The form that adds a site, which routes a domain to a service. The plan shows the remaining details, including the
 * DNS records to create.
 */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { Check, Field } from '../../../daemon/ui/parts/forms.tsx';
import { confirmAction } from '../../../daemon/ui/actions/action.ts';
import { OperatorButton } from '../../../daemon/ui/parts/buttons.tsx';
import { at, go, route } from '../../../daemon/ui/route.ts';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { discard, draft } from '../../../daemon/ui/data/drafts.ts';
import type { Params } from '../../../daemon/ui/client/api.ts';
import { namesOf } from '../../../daemon/ui/data/store.ts';
import { Problem } from '../../../daemon/ui/parts/status.tsx';

/** The text fields that are sent as parameters of `site/add`, with their hints. */
const hints = {
  domain: 'May include a path. Use a port such as :5432 for plain TCP.',
  service: 'An existing service, or a name for a new one',
  image: 'Only needed for a new service',
  port: 'The container port; optional if the service declares only one',
  role: 'The new service runs on hosts that have this role',
  tls: 'Use acme for an automatic certificate, or off for plain HTTP',
  aliases: 'Other domains that redirect to this site',
  allow: 'Leave empty to allow all clients, or for a path, those of its domain',
  takeFrom: 'To move a domain from another project, enter the name of that project',
  protocol: 'The protocol that the service uses; choose h2c for gRPC',
} satisfies { [Key in keyof Params<'site/add'>]: string };

const protocols = ['http', 'https', 'h2c'];

/** Opens the confirmation dialog for the new site. Rejects if the user name or password is invalid. */
async function showPlan(password: string): Promise<void> {
  const user = draft('site.user').value.trim();
  const hashed =
    user + password === '' ? null : await callApi('site/hash-password', { user, password });
  const params: Record<string, string | string[]> = {};
  for (const name of Object.keys(hints)) {
    const text = draft(`site.${name}`).value.trim();
    const isList = name === 'aliases' || name === 'allow';
    if (text !== '') params[name] = isList ? text.split(/[\s,]+/) : text;
  }
  const domain = String(params['domain']);
  confirmAction({
    title: `Add site ${domain}`,
    call: 'site/add',
    params: {
      ...params,
      ...(hashed === null ? {} : { credentials: [hashed.entry] }),
      ...(draft('site.stripPrefix').value === '' ? {} : { stripPrefix: true }),
      ...(draft('site.ignoreDomainRules').value === '' ? {} : { ignoreDomainRules: true }),
      noWait: true,
    },
    isToldInLines: true,
    word: 'Add site',
    done: `Added ${domain}`,
    onDone: (answer) => {
      discard('site.');
      go(at(['sites'], { site: answer.site?.name ?? domain }));
    },
  });
}

export function AddSite() {
  useEffect(() => {
    for (const [name, text] of route.peek().query)
      if (['service', 'domain'].includes(name) && text !== '') draft(`site.${name}`).value = text;
  }, []);
  const password = useSignal('');
  const problem = useSignal<string | null>(null);
  const stripPrefix = draft('site.stripPrefix');
  const ignoreDomainRules = draft('site.ignoreDomainRules');
  const bind = (name: keyof typeof hints) => ({ text: draft(`site.${name}`), hint: hints[name] });
  const isFilled = (name: keyof typeof hints): boolean => draft(`site.${name}`).value.trim() !== '';
  return (
    <form
      class="form-wide"
      onSubmit={(event) => {
        event.preventDefault();
        problem.value = null;
        showPlan(password.value).catch((error: Error) => (problem.value = error.message));
      }}
    >
      <h1>Add site</h1>
      <section class="card fields">
        <Field label="Domain" {...bind('domain')} placeholder="shop.example.com" />
        <Field label="Service" {...bind('service')} choices={namesOf('services')} />
        <Field label="Image" {...bind('image')} placeholder="nginx:1.29" isCode />
        <Field label="Port" {...bind('port')} />
        <Field label="Role" {...bind('role')} />
        <Field label="Certificate" {...bind('tls')} placeholder="acme" choices={['acme', 'off']} />
        <Field label="Aliases" {...bind('aliases')} />
        <Field label="Allowed networks" {...bind('allow')} placeholder="192.0.2.0/24" />
        <Field
          label="User"
          hint="For basic authentication; leave empty to disable it"
          text={draft('site.user')}
        />
        <Field
          label="Password"
          hint="Only a hash of the password is stored"
          isPassword
          text={password}
        />
        <Field label="Protocol" {...bind('protocol')} placeholder="http" choices={protocols} />
        <Field label="Take from" {...bind('takeFrom')} />
        <Check
          word="Do not inherit access rules"
          isOn={ignoreDomainRules.value !== ''}
          onChange={(isOn) => (ignoreDomainRules.value = isOn ? 'yes' : '')}
        />
        <Check
          word="Remove the path prefix from requests"
          isOn={stripPrefix.value !== ''}
          onChange={(isOn) => (stripPrefix.value = isOn ? 'yes' : '')}
        />
      </section>
      <Problem text={problem.value} />
      <div class="buttons">
        <OperatorButton
          type="submit"
          class="main"
          disabled={!isFilled('domain') || !(isFilled('service') || isFilled('image'))}
        >
          Show plan
        </OperatorButton>
      </div>
    </form>
  );
}
