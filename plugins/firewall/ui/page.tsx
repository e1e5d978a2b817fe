/**
 * The firewall of one host. For each port, it shows the allowed sources, the reason for the rule and the traffic
 * counters.
 */
import type { FirewallAnswer, FirewallRow } from '../host/report-types.ts';
import {
  formatCounters,
  formatSources,
  formatOtherFirewall,
  formatBlocked,
  formatFirewallState,
  formatPurpose,
  formatOutgoing,
} from '../operations/format-firewall.ts';
import { capitalize, capitalizeMessage, sentence } from '../../../daemon/ui/parts/format.ts';
import { ActionButton } from '../../../daemon/ui/parts/buttons.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { Badge, Paragraph, Warnings } from '../../../daemon/ui/parts/status.tsx';
import { Filter, filtered, NameChoice } from '../../../daemon/ui/parts/filters.tsx';
import { PageHead, Table, withNote } from '../../../daemon/ui/parts/page.tsx';
import type { Tone } from '../../../daemon/ui/parts/tone.ts';
import { route } from '../../../daemon/ui/route.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';

/** The polling interval. The live stream does not include the packet counters. */
const pollIntervalMs = 10_000;
/** The maximum number of ports to list. Users can find the others with the search filter. */
const rowsShown = 200;

const tones: Readonly<Record<FirewallAnswer['state'], Tone>> = {
  'in-force': 'ok',
  none: 'idle',
  trial: 'warn',
  'taken-back': 'bad',
  failed: 'bad',
  supposed: 'idle',
};

export default function Firewall() {
  const host = route.value.query.get('host') ?? '';
  const params = host === '' ? {} : { host };
  const { data, problem } = usePolled('firewall/show', params, pollIntervalMs);
  return (
    <>
      <PageHead title="Firewall" of={{ data, problem }}>
        <NameChoice of="host" all="This host" />
        <Filter label="Filter ports" hint="port, service, network" />
      </PageHead>
      {data !== null && <State data={data} isStale={problem !== null} />}
      {data !== null && data.rows.length > 0 && <Ports data={data} />}
    </>
  );
}

function State({ data, isStale }: { readonly data: FirewallAnswer; readonly isStale: boolean }) {
  const { host, policy, state, reason } = data;
  return (
    <section class="card about" aria-labelledby="firewall-state">
      <h2 id="firewall-state" class="state">
        {host}{' '}
        <Badge
          tone={isStale ? 'unknown' : tones[state]}
          label={capitalize(formatFirewallState(data))}
        />
      </h2>
      <p>
        <b>Policy: {policy}.</b> {policies[policy]}
      </p>
      {data.outgoing !== undefined && <p>{formatOutgoing(data)}.</p>}
      {reason !== undefined && <Paragraph text={sentence(reason)} />}
      <Warnings texts={data.refused.map(formatBlocked)} hasCode />
      <Warnings texts={data.others.map(formatOtherFirewall)} hasCode />
      <div class="buttons">
        {(state === 'trial' || state === 'taken-back') && (
          <ActionButton of={confirmRules(host, state === 'trial')} />
        )}
        {Object.entries(policies).map(
          ([other, about]) =>
            other !== policy && <ActionButton key={other} of={setPolicy(other, about)} />,
        )}
      </div>
    </section>
  );
}

function Ports({ data: { host, rows } }: { readonly data: FirewallAnswer }) {
  const found = filtered(rows, (row) => [row.port, formatPurpose(row), ...row.from]);
  return (
    <section class="card" aria-label={`Ports of ${host}`}>
      <Table label="Ports" rows={found} max={rowsShown} by={['kind', 'port', 'at']}>
        {(row) => portCells(host, row)}
      </Table>
      {found.length === 0 && <p class="muted">No ports match the filter.</p>}
    </section>
  );
}

function portCells(host: string, row: FirewallRow) {
  const { kind, port, at } = row;
  return {
    Port: withNote(<b>{port}</b>, at),
    'Allowed from': formatSources(row),
    Details: capitalizeMessage(formatPurpose(row)),
    Traffic: formatCounters(row),
    Actions: (
      <>
        {(kind === 'taken-over' || kind === 'allowed') && (
          <ActionButton of={closePort(host, port)} />
        )}
        {kind === 'closed' && <ActionButton of={allow(host, port)} />}
      </>
    ),
  };
}

const policies: Readonly<Record<FirewallAnswer['policy'], string>> = {
  own: 'Ports that Trellis opens for the hosts of this environment are closed to everyone else. Ports of other programs are not affected.',
  declared:
    'Each service accepts connections only from its load balancers and from services that depend on it. Ports of other programs are not affected.',
  closed:
    'Each service accepts connections only from its load balancers and from services that depend on it. Ports of other programs are closed, unless you allow them or they were in use when this policy took effect.',
  off: 'Trellis blocks only the traffic that would cross the boundary of a project.',
};

function setPolicy(policy: string, about: string): Action {
  return {
    title: `Set the firewall policy to “${policy}” on all hosts`,
    call: 'env/set',
    params: { key: 'firewall', value: [policy] },
    effects: [about],
    word: `Set policy to ${policy}`,
    done: `Set the firewall policy to “${policy}”`,
  };
}

function closePort(host: string, port: string): Action {
  return {
    title: `Close ${port} on ${host}`,
    call: 'firewall/strike',
    params: { host, port },
    effects: [
      'The port will no longer be reachable from outside, and its open connections will be closed.',
    ],
    word: `Close ${port}`,
    done: `Closed ${port} on ${host}`,
  };
}

function allow(host: string, port: string): Action {
  return {
    title: `Allow ${port} on ${host}`,
    call: 'firewall/allow',
    params: { host, port },
    effects: ['Anyone who can reach the host will be able to connect to this port.'],
    word: `Allow ${port}`,
    done: `Allowed ${port} on ${host}`,
  };
}

/**
 * Builds the action that confirms new firewall rules, which are reverted unless they are confirmed during a trial
 * period. If `isOnTrial` is false, the period has expired and the action starts a new trial.
 */
function confirmRules(host: string, isOnTrial: boolean): Action {
  return {
    title: isOnTrial
      ? `Confirm the firewall rules on ${host}`
      : `Retry the firewall rules on ${host}`,
    call: 'firewall/keep',
    params: { host },
    hasNoPlan: true,
    about: [
      `While the rules are on trial, open a new SSH session to ${host}, and confirm them only if that works. The web UI stays reachable under any rules, so it is not a valid test.`,
    ],
    word: isOnTrial ? 'Confirm rules' : 'Retry rules',
    done: `Sent the request to ${host}. Check its firewall status for the result.`,
  };
}
