/**
 * Generates what a new machine needs to join the cluster: the installer script that every member serves, the one-line
 * command that runs it, and the equivalent cloud-init user data.
 *
 * The command embeds the cluster's CA certificate, and curl must verify a member's certificate against it before any of
 * the script runs. The invitation code is passed on standard input, never in arguments or environment variables, which
 * other users of the machine could read.
 */
import type { InvitationForm } from '../daemon/trust/invites.ts';
import { readFileSync } from 'node:fs';
import { hostMinimums, type Minimums } from '../crdt/facts/minimums.ts';
import { ClusterError } from '../daemon/errors.ts';

export interface JoinTarget {
  /** The public CA certificate, in PEM format, that signs every member's API certificate. */
  readonly caPem: string;
  /** The cluster name, a DNS label. Members serve HTTPS as '<name>.trellis.internal'. */
  readonly clusterName: string;
  /** The members' HTTPS API addresses, as 'address:port' or '[v6]:port', in the order to try them. */
  readonly peers: readonly string[];
}

const peersMax = 16;
/** The default ports of `trellis daemon` for peer traffic, lease traffic and the API. */
const daemonPorts = [7440, 7441, 8443];
const domain = 'trellis.internal';
/** Shell scripts shared by the join script and `install.sh`, in the order in which they are loaded. */
export const installParts = ['install-common.sh', 'install-engine.sh', 'install-service.sh'];

interface ScriptOptions {
  readonly minimums?: Minimums;
  /** TCP ports that must be free on the host. Defaults to the ports that `trellis daemon` listens on. */
  readonly ports?: readonly number[];
}

/**
 * Renders the script served at `/join`, which includes the cluster details that join commands of the first release do
 * not supply. It contains no secrets. Throws INVALID.
 */
export function renderJoinScript(target: JoinTarget & ScriptOptions): string {
  const { caPem, clusterName, peers } = checked(target);
  const known = `cluster=${clusterName}\npeers='${peers.join(' ')}'\nca='${caPem.trim()}'\n`;
  return `#!/bin/sh\n${known}${pinnedScript(target)}`;
}

/** Renders the script served at `/join/script`, which is identical on every member that runs this release. */
export function pinnedScript({
  minimums = hostMinimums,
  ports = daemonPorts,
}: ScriptOptions = {}): string {
  const values: Readonly<Record<string, string>> = {
    MIN_CPUS: String(minimums.cpuCount),
    MIN_MEMORY_MIB: String(Math.floor(minimums.memoryBytes / 2 ** 20)),
    MIN_DISK_MIB: String(Math.floor(minimums.diskFreeBytes / 2 ** 20)),
    MIN_KERNEL: minimums.kernel,
    MIN_ENGINE: minimums.engine,
    PORTS: ports.join(' '),
    COMMON: installParts.map((part) => readSiblingFile(part).trim()).join('\n\n'),
  };
  return readSiblingFile('join.sh.template').replaceAll(/@([A-Z_]+)@/g, (_, name: string) => {
    const value = values[name];
    if (value === undefined)
      throw new ClusterError('INTERNAL', { reason: `join script: no value for ${name}` });
    return value;
  });
}

/**
 * Hashes embedded in a join command so that no member can tamper with what it downloads. Without them the command runs
 * whatever the member serves, as in the first release.
 */
export interface Pins {
  /** The SHA-256 of `pinnedScript`, in hex. */
  readonly script: string;
  /** The bundle's architecture and hash. Omitted if the bundle has not been built yet. */
  readonly bundle?: { readonly arch: string; readonly sha256: string };
  /**
   * A key derived from the invitation code, which is shown to members instead of the code. See `daemon/trust/codes.ts`.
   */
  readonly codeKey?: string;
}

/**
 * Shell snippet that prints the host's time. A wrong clock makes every certificate look invalid, and no other message
 * points to it.
 */
const clockHint =
  "date '+trellis: the clock on this host shows %F %R %Z; if that is wrong, correct it and try again' >&2";

type LineTarget = JoinTarget & {
  readonly code: string;
  readonly options?: readonly string[];
  readonly pins?: Pins;
  /** The invitation ID, which lets the member that serves the script report that a host has requested it. */
  readonly invite?: string;
};

/**
 * Renders the one-line join command, for root or a user with sudo. It works in sh, bash and zsh with curl 7.49 or
 * newer. It runs in a subshell so that the invitation code is not left in a variable of the user's shell.
 */
export function renderJoinCommand(target: LineTarget): string {
  const { caPem, clusterName, peers, pins } = checked(target);
  const { code, options } = checkedCode(target);
  const fetch = `curl -qfsS --noproxy '*' --cacert /dev/stdin --capath /none --connect-timeout 5 --connect-to "::$p"`;
  return (
    `(c=${code}; a=$(printf '%s\\n' ${pemLines(caPem)}); for p in ${peers.map(quotedPeer).join(' ')}; do ` +
    `s=$(printf '%s\\n' "$a" | ${fetch} 'https://${clusterName}.${domain}${pathOf(target)}'); r=$?; ` +
    // curl exits with 60 if certificate verification fails, and prints its own message about it.
    `${verifyScriptSnippet(pins)} && break; s=; [ $r != 60 ] || ${clockHint}; done; ` +
    `${runScriptSnippet(target, options)})`
  );
}

/**
 * Renders the join command for machines without curl. It uses openssl to verify the certificate and fetch the same
 * script.
 */
export function renderJoinCommandWithoutCurl(target: LineTarget): string {
  const { caPem, clusterName, peers, pins } = checked(target);
  const { code, options } = checkedCode(target);
  const name = `${clusterName}.${domain}`;
  const fetch =
    `openssl s_client -quiet -connect "$p" -servername ${name} -verify_hostname ${name} ` +
    `-verify 4 -verify_return_error -no-CApath -CAfile "$f" 2>/dev/null`;
  return (
    `(c=${code}; a=$(printf '%s\\n' ${pemLines(caPem)}); f=$(mktemp); printf '%s\\n' "$a" >"$f"; ` +
    `for p in ${peers.map(quotedPeer).join(' ')}; do ` +
    `s=$(printf 'GET ${pathOf(target)} HTTP/1.0\\r\\nHost: ${name}\\r\\n\\r\\n' | ${fetch} | sed '1,/^.$/d'); ` +
    `${verifyScriptSnippet(pins)} && break; s=; done; rm -f "$f"; ` +
    `[ -n "$s" ] || ${clockHint}; ${runScriptSnippet(target, options)})`
  );
}

function pathOf({ pins, invite }: Pick<LineTarget, 'pins' | 'invite'>): string {
  if (pins === undefined) return '/join';
  const isId = invite !== undefined && /^[0-9a-f]+$/.test(invite);
  return isId ? `/join/script?invite=${invite}` : '/join/script';
}

/**
 * Returns a shell test that checks the downloaded script against the pinned hash, or only for a shebang if there is no
 * pin.
 */
function verifyScriptSnippet(pins: Pins | undefined): string {
  return pins === undefined
    ? `case $s in '#!/bin/sh'*) : ;; *) false ;; esac`
    : `[ "$(printf '%s\\n' "$s" | sha256sum)" = '${pins.script}  -' ]`;
}

/** Returns the shell code that pipes the script to `sh`, preceded by the invitation's values as variables. */
function runScriptSnippet(target: LineTarget, options: readonly string[]): string {
  const { clusterName, peers, pins } = checked(target);
  const shell = `$([ "$(id -u)" = 0 ] || echo sudo) sh${asArguments(options)}`;
  if (pins === undefined) return `[ -n "$s" ] && printf 'code=%s\\n%s\\n' "$c" "$s" | ${shell}`;
  const { bundle, codeKey } = pins;
  const known = [
    `cluster=${clusterName}`,
    `peers='${peers.join(' ')}'`,
    ...(codeKey === undefined ? [] : [`code_key=${codeKey}`]),
    ...(bundle === undefined ? [] : [`bundle=${bundle.arch}:${bundle.sha256}`]),
  ];
  const none =
    "echo 'trellis: no cluster host served the installer that this invitation expects; if the hosts are reachable and the clock on this host is correct, create a new invitation: trellis invite; if curl is not installed here, use: trellis invite --form openssl' >&2";
  return (
    `{ [ -n "$s" ] || { ${none}; false; }; } && ` +
    `printf '%s\\n' "code=$c" ${known.map((value) => `"${value}"`).join(' ')} "ca='$a'" "$s" | ${shell}`
  );
}

/**
 * Renders cloud-init user data that runs the join command. Cloud-init stores user data on the host's disk, so use a
 * short-lived, single-use invitation.
 */
export function renderCloudInit(target: LineTarget): string {
  const line = renderJoinCommand(target);
  return [
    '#cloud-config',
    'write_files:',
    '  - path: /run/trellis-join.sh',
    "    permissions: '0700'",
    '    content: |',
    '      #!/bin/sh',
    `      ${line}`,
    'runcmd:',
    '  - [sh, /run/trellis-join.sh]',
    '  - [rm, -f, /run/trellis-join.sh]',
    '',
  ].join('\n');
}

export function renderInvitation(target: LineTarget, form: InvitationForm): string {
  switch (form) {
    case 'curl':
      return renderJoinCommand(target);
    case 'openssl':
      return renderJoinCommandWithoutCurl(target);
    case 'cloud-init':
      return renderCloudInit(target);
  }
}

function checked<T extends JoinTarget>(target: T): T {
  const { caPem, clusterName, peers } = target;
  const isPem = /^-----BEGIN CERTIFICATE-----\n[A-Za-z0-9+/=\n]+\n-----END CERTIFICATE-----$/.test(
    caPem.trim(),
  );
  if (!isPem)
    throw new ClusterError('INVALID', {
      reason: 'the cluster certificate must be a single PEM certificate',
    });
  if (!/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(clusterName)) {
    throw new ClusterError('INVALID', {
      reason: `cluster name ${clusterName} is not a valid DNS label`,
    });
  }
  if (peers.length === 0)
    throw new ClusterError('INVALID', { reason: 'no cluster host has a known address' });
  // Skip malformed addresses, so that one host reporting a bad address cannot block all invitations.
  const usable = peers.filter((peer) => isPeer(peer));
  if (usable.length === 0)
    throw new ClusterError('INVALID', { reason: `${peers[0]} is not in the form ADDRESS:PORT` });
  return { ...target, peers: usable.slice(0, peersMax) };
}

/** Whether the text is an ADDRESS:PORT that is safe to embed in a shell command. */
function isPeer(text: string): boolean {
  return /^(\[[0-9A-Fa-f:]+\]|[A-Za-z0-9.-]+):\d{1,5}$/.test(text);
}

function checkedCode({
  code,
  options = [],
}: {
  readonly code: string;
  readonly options?: readonly string[];
}): {
  code: string;
  options: readonly string[];
} {
  if (!/^[A-Za-z0-9_-]{1,200}$/.test(code))
    throw new ClusterError('INVALID', { reason: 'the invitation code is malformed' });
  const bad = options.find((option) => !/^[A-Za-z0-9.:=_-]+$/.test(option));
  if (bad !== undefined)
    throw new ClusterError('INVALID', {
      reason: `option ${bad} contains characters that are not allowed in a join command`,
    });
  return { code, options };
}

function asArguments(options: readonly string[]): string {
  return options.length === 0 ? '' : ` -s -- ${options.join(' ')}`;
}

/** Quotes an IPv6 address, because zsh would treat its brackets as a glob pattern. */
function quotedPeer(peer: string): string {
  return peer.startsWith('[') ? `'${peer}'` : peer;
}

/** Converts a PEM certificate to printf arguments, one per line, because PEM parsers require the line breaks. */
function pemLines(pem: string): string {
  return pem
    .trim()
    .split('\n')
    .map((line) => (line.startsWith('-') ? `'${line}'` : line))
    .join(' ');
}

/** Reads a file that is stored next to this module in a source checkout, or next to the daemon in a bundle. */
function readSiblingFile(name: string): string {
  return readFileSync(new URL(name, import.meta.url), 'utf8');
}
