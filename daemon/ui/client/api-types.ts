/** Made from `daemon/api/openapi.json` by `node bootstrap/describe-api.ts`. Types only: they cost the page nothing. */

export interface ErrorBody {
  readonly error: Fault;
}

export interface Fault {
  readonly code: ErrorCode;
  /** For people: what happened, and what to do. */
  readonly message: string;
  /** What the message was made of, by name. */
  readonly details: Readonly<Record<string, unknown>>;
}

/** Branch on it. Releases add codes, and give none another meaning. */
export type ErrorCode =
  | 'INTERNAL'
  | 'USAGE'
  | 'INVALID'
  | 'WRONG_METHOD'
  | 'WRONG_TYPE'
  | 'NOT_SUPPORTED'
  | 'FILE_INVALID'
  | 'NOT_FOUND'
  | 'AMBIGUOUS'
  | 'TIMED_OUT'
  | 'DAEMON_UNREACHABLE'
  | 'DAEMON_STARTING'
  | 'NOT_INITIALISED'
  | 'ALREADY_MEMBER'
  | 'STATE_LOCKED'
  | 'STATE_NEWER'
  | 'STATE_DAMAGED'
  | 'ROSTER_LOST'
  | 'IDENTITY_DAMAGED'
  | 'DISK_FULL'
  | 'LOGIN_REQUIRED'
  | 'LOGIN_REFUSED'
  | 'LOGIN_LINK_REFUSED'
  | 'LOGIN_THROTTLED'
  | 'PASSPHRASE_WEAK'
  | 'RATE_LIMITED'
  | 'BUSY'
  | 'SOCKET_IN_USE'
  | 'CALL_REFUSED'
  | 'FORBIDDEN'
  | 'INVITE_REFUSED'
  | 'OPERATOR_CODE_REFUSED'
  | 'JOIN_REFUSED'
  | 'JOIN_UNREACHABLE'
  | 'RELEASE_TOO_OLD'
  | 'LEVEL_TOO_LOW'
  | 'CONFLICT'
  | 'STALE'
  | 'EDIT_TOO_LARGE'
  | 'HOST_UNREACHABLE'
  | 'ENGINE_UNREACHABLE'
  | 'ENGINE_REFUSED'
  | 'CONTAINER_FOREIGN'
  | 'PORT_TAKEN'
  | 'PROGRAM_FAULT'
  | 'SERVICE_FAILED'
  | 'IMAGE_UNAVAILABLE'
  | 'BLOB_UNAVAILABLE'
  | 'PLUGIN_CONFIG_INVALID'
  | 'PLUGIN_FAILED'
  | 'GUARD_UNREACHABLE'
  | 'LEASE_UNKNOWN'
  | 'LEASE_NOT_HELD'
  | 'LEASE_BUSY'
  | 'LEASE_TIMED_OUT'
  | 'LEASE_FROZEN'
  | 'LEASE_PARKED'
  | 'LEASE_DENIED'
  | 'NO_CANDIDATE'
  | 'LEASE_LOST'
  | 'START_FAILED'
  | 'NO_QUORUM'
  | 'HANDOVER_ABORTED'
  | 'GATE_FAULT'
  | 'STALE_COPY'
  | 'CONFIRMATION_NEEDED'
  | 'VOTERS_REFUSED'
  | 'STORAGE_FAILED'
  | 'STORAGE_COPY_FAILED'
  | 'STORAGE_NOT_ACTIVE'
  | 'HOST_REMOVED'
  | 'TOOL_MISSING'
  | 'COMMAND_FAILED'
  | 'BUILD_FAILED'
  | 'REFUSED_UNCONFIRMED';

export interface ProgressLine {
  readonly type: 'progress';
  readonly text: string;
}

export interface ErrorLine {
  readonly type: 'error';
  readonly error: Fault;
}

export interface CertificateRow {
  /** The domain of an ordered one, the name of an uploaded one. */
  readonly name: string;
  readonly kind: 'acme' | 'uploaded';
  /** `waiting`: there is none yet. `failing`: there is none, or it is not renewed, because orders are refused. */
  readonly state: 'valid' | 'waiting' | 'failing' | 'expired' | 'missing';
  /** In the words of the authority, where it has spoken; null: all is well. */
  readonly reason: string | null;
  readonly names: readonly string[];
  readonly sites: readonly string[];
  readonly issuer: string | null;
  /** ISO 8601; null: there is none. */
  readonly from: string | null;
  readonly until: string | null;
  /** Of the next order or look; null: none is to come. */
  readonly next: string | null;
  /** Names of the hosts that have it. */
  readonly hosts: readonly string[];
}

export interface CertificatePutAnswer {
  /** Null: nothing had to change. */
  readonly hash: string | null;
  readonly changed: number;
  /** With `wait`: names of live members that have it. */
  readonly seenBy?: readonly string[];
  /** With `dryRun`: what it would do, one line each. */
  readonly plan?: readonly string[];
  readonly warnings?: readonly string[];
  /** Plan that comes of the edit, with `dryRun` the one that would; null: nothing was planned. */
  readonly planned?: PlanAnswer | null;
  /** Nothing was written; `changed` counts what would be. Absent: it was no dry run. */
  readonly dryRun?: true;
  readonly certificate: CertificateRow;
}

/** The notes are those of the file that the plan was asked for. */
export interface PlanAnswer {
  /** '<kind> <name>' of what this source made and the file has no longer; it stays without `prune`. */
  readonly absent?: readonly string[];
  /** Services of the file that somebody has stopped. */
  readonly stopped?: readonly string[];
  readonly unused?: readonly UnusedFiles[];
  /** Services that share a network and may be on different hosts. Absent: none, or the daemon does not say. */
  readonly apart?: readonly ApartServices[];
  /** Storage that does not begin on the host that was named for it. Absent: none, or the daemon does not say. */
  readonly settled?: readonly SettledStorage[];
  /** Fields that the file leaves out, and that stay all the same. Absent: none, or the daemon does not say. */
  readonly foreign?: readonly ForeignFields[];
  /** Of a plan or a dry run. Absent: none, it is being done, or the daemon does not say. */
  readonly unseenImages?: readonly UnseenImage[];
  /** One for each replicated storage. Absent: none, or the daemon does not say. */
  readonly replication?: readonly ReplicationNote[];
  /** First 12 digits of the hash of the inputs: `plan apply` takes it. */
  readonly id: string;
  readonly inputHash: string;
  readonly steps: readonly PlanStep[];
  /** The steps as people read them, one entry for each service. Absent: a daemon of an earlier release answers. */
  readonly services?: readonly PlannedService[];
  /** Number of services that stay as they are. Absent: as above. */
  readonly unchanged?: number;
  /** Nothing runs differently, and yet the plan knows more than the one in force. Absent: it has steps, or nothing is new. */
  readonly isQuiet?: true;
  readonly warnings: readonly string[];
  readonly unplaceable: readonly Unplaceable[];
  readonly recommendations: readonly unknown[];
  /** Power over hosts that containers have with it and had not before: 'hub uses the network of its host'. Absent: none. */
  readonly powers?: readonly string[];
  /** Services of which something stops while the plan is carried out, by name. */
  readonly interrupts: readonly Interruption[];
  /** For people: '2 instances are made anew, 1 is new; db stands still for at least 2 s, nothing else does'. */
  readonly summary: string;
}

/** Files that services wrote, and none uses any more. */
export interface UnusedFiles {
  /** On the hosts of the storage. */
  readonly path: string;
  /** The service that has another directory in its place, and which. */
  readonly service?: string;
  readonly instead?: string;
}

export interface ApartServices {
  readonly network: string;
  /** In the file. */
  readonly service: string;
  readonly other: string;
}

/** There before somebody named a host on which it should begin. */
export interface SettledStorage {
  readonly storage: string;
  /** On which it is active, or its files are. */
  readonly hosts: readonly string[];
  /** The host that was named. */
  readonly beginOn: string;
  /** Other hosts have its files too. */
  readonly isCopied: boolean;
}

/** An object of another file, as `apply`, `plan` and `diff` tell of it. */
export interface ForeignFields {
  /** 'service site'. */
  readonly object: string;
  /** Source that it belongs to. */
  readonly source: string;
  /** 'resources/memoryBytes'. */
  readonly fields: readonly string[];
}

/** An image that services are to run, and that neither the cluster nor this host has. No registry was asked for it. */
export interface UnseenImage {
  readonly image: string;
  /** Services that are to run it. */
  readonly services: readonly string[];
  /** All that waits until these run, directly or not. */
  readonly waiting: readonly WaitingService[];
  /** False: this host's engine was not asked either. */
  readonly isLookedFor: boolean;
}

export interface WaitingService {
  readonly service: string;
  /** One of those that its file names. */
  readonly waitsFor: string;
}

export interface ReplicationNote {
  readonly storage: string;
  /** 'snapshots' or 'rsync'. */
  readonly method: string;
  /** The storage has never been active, so `method` is a prediction. */
  readonly isNew: boolean;
  /** Why it uses rsync, or another method than its file says; null: neither is the case. */
  readonly reason: string | null;
  /** The storage's services also mount NFS or CIFS volumes, which are not replicated. */
  readonly hasNetworkVolumes?: boolean;
}

export interface PlanStep {
  readonly kind: 'start' | 'stop' | 'move' | 'update';
  /** As people notice it. Absent: a daemon of an earlier release answers. */
  readonly effect?: StepEffect;
  /** Absent: an instance. `storage`: `service` is its name, `slot` is '', `host` where it is preferred. */
  readonly object?: 'storage';
  readonly service: string;
  readonly slot: Slot;
  /** '': it is not known yet, see `lease`. */
  readonly host: string;
  readonly from?: string;
  /** Lease under which the step's work runs, as 'storage shop': `host` is who holds it now. Absent: the plan decides where. */
  readonly lease?: string;
  readonly reason: string;
}

/** `add` and `remove` are for good, `start` and `stop` of work that keeps its place. `anew`: it stops and begins again. `change`: nothing of it stops. */
export type StepEffect = 'add' | 'remove' | 'start' | 'stop' | 'move' | 'anew' | 'change';

/** One running thing of a service is an instance; its place is a slot. Example slots: '0', '3', 'a1b2c3-0'. */
export type Slot = string;

export interface PlannedService {
  /** Of the service; of storage 'storage shop'. */
  readonly name: string;
  /** 'image demo/site:1 → :2', 'moves h1 → h3'. */
  readonly what: string;
  /** '3 instances, one at a time, new before old; back to :1 if the first does not serve'. */
  readonly how: string;
}

export interface Unplaceable {
  readonly service: string;
  readonly slot: Slot;
  /** Why each host was passed over. */
  readonly perHost: readonly {
    readonly host: string;
    readonly reason: string;
  }[];
}

export interface Interruption {
  readonly service: string;
  /** Instances that stop at about the same time, and how many run now. */
  readonly stops: number;
  readonly of: number;
  /** Nothing of the service runs meanwhile. */
  readonly standsStill: boolean;
  /** False: the service does not begin again. */
  readonly comesBack: boolean;
  /** Time from the start of the program until it was well, as its hosts saw it last. The time in which the old one ends is not known and comes on top. Null: no host has told. */
  readonly forMs: number | null;
  readonly why: string;
}

/** Every edit answers this. */
export interface EditAnswer {
  /** Null: nothing had to change. */
  readonly hash: string | null;
  readonly changed: number;
  /** With `wait`: names of live members that have it. */
  readonly seenBy?: readonly string[];
  /** With `dryRun`: what it would do, one line each. */
  readonly plan?: readonly string[];
  readonly warnings?: readonly string[];
  /** Plan that comes of the edit, with `dryRun` the one that would; null: nothing was planned. */
  readonly planned?: PlanAnswer | null;
  /** Nothing was written; `changed` counts what would be. Absent: it was no dry run. */
  readonly dryRun?: true;
}

/** Of the one host that is asked. */
export interface BalancerLook {
  readonly host: string;
  readonly isInstalled: boolean;
  /** Of the ports that were asked about. */
  readonly taken: readonly {
    readonly port: number;
    readonly by: string;
  }[];
  /** Commands of ufw or firewalld with which those ports would be opened. Absent: none is needed. */
  readonly openings?: readonly string[];
  readonly counts: readonly {
    readonly site: string;
    /** At a TCP port: connections. */
    readonly requests: number;
    /** Answers from 500 on. */
    readonly errors: number;
    readonly open: number;
  }[];
}

export interface BalancerRow {
  readonly host: string;
  readonly address: string | null;
  /** `unheard`: its daemon does not answer, and its haproxy may well go on. */
  readonly state: 'running' | 'installing' | 'coming' | 'failed' | 'unheard';
  readonly reason: string | null;
  /** Of haproxy. */
  readonly version: string | null;
  readonly sites: readonly string[];
  readonly ports: readonly number[];
  /** Path of the administrator's configuration that it carries too. */
  readonly adopted: string | null;
  /** Ports that others have, sites that are left out, and hosts that fail its checks. */
  readonly troubles: readonly string[];
}

export interface BalancerTrial {
  /** False: the host has no haproxy to ask. */
  readonly isTried: boolean;
  /** `site` null: it is about the administrator's file. */
  readonly refusals: readonly {
    readonly site: string | null;
    readonly reason: string;
  }[];
  /** Lines that are put into our copy of the administrator's file. */
  readonly insertions: readonly {
    readonly section: string;
    readonly lines: readonly string[];
  }[];
  /** Of 80 and 443, those on which that file listens for IPv4 alone. Absent: the host does not say. */
  readonly withoutIpv6?: readonly number[];
}

export interface SiteAddAnswer {
  /** Null: nothing had to change. */
  readonly hash: string | null;
  readonly changed: number;
  /** With `wait`: names of live members that have it. */
  readonly seenBy?: readonly string[];
  /** With `dryRun`: what it would do, one line each. */
  readonly plan?: readonly string[];
  readonly warnings?: readonly string[];
  /** Plan that comes of the edit, with `dryRun` the one that would; null: nothing was planned. */
  readonly planned?: PlanAnswer | null;
  /** Nothing was written; `changed` counts what would be. Absent: it was no dry run. */
  readonly dryRun?: true;
  /** One line for what the site is. */
  readonly headline: string;
  /** The plan as people read it. */
  readonly parts: readonly {
    readonly who: string;
    readonly what: string;
    readonly why: string;
  }[];
  readonly names: readonly NameInDns[];
  /** As a file would say it. */
  readonly text: string;
  /** Null: it was a dry run. */
  readonly site: SiteRow | null;
}

export interface NameInDns {
  readonly name: string;
  /** As the name servers of the asked host say; null: none answers. */
  readonly leadsTo: readonly string[] | null;
  /** True: each of those is an address of a balancer. */
  readonly isRight: boolean;
  /** One for each balancer and kind of address. */
  readonly records: readonly DnsRecordRow[];
}

export interface DnsRecordRow {
  readonly type: 'A' | 'AAAA';
  readonly value: string;
  readonly host: string;
  /** The internet does not reach this address: a public record needs that of the router or cloud in front of the host. */
  readonly isPrivate: boolean;
}

export interface SiteRow {
  readonly name: string;
  readonly service: string;
  /** Inside the container; null: the site leads nowhere. */
  readonly port: number | null;
  /** Names of the hosts that carry it. */
  readonly balancers: readonly string[];
  /** `partly`: some of its balancers do not serve it. `coming`: none has taken it up yet. */
  readonly state: 'serving' | 'partly' | 'coming' | 'down';
  /** Why it is not `serving`; null: it is. */
  readonly reason: string | null;
  /** Null: nothing has to be done. */
  readonly todo: string | null;
  /** 'acme', 'off', or the name of an uploaded certificate. */
  readonly tls: string;
  /** Of its own domain; null: it has no HTTPS. */
  readonly certificate: CertificateRow | null;
  /** Where visitors find it now; null: it is a TCP port or a wildcard. */
  readonly url: string | null;
}

export interface SiteDetails {
  readonly name: string;
  readonly service: string;
  /** Inside the container; null: the site leads nowhere. */
  readonly port: number | null;
  /** Names of the hosts that carry it. */
  readonly balancers: readonly string[];
  /** `partly`: some of its balancers do not serve it. `coming`: none has taken it up yet. */
  readonly state: 'serving' | 'partly' | 'coming' | 'down';
  /** Why it is not `serving`; null: it is. */
  readonly reason: string | null;
  /** Null: nothing has to be done. */
  readonly todo: string | null;
  /** 'acme', 'off', or the name of an uploaded certificate. */
  readonly tls: string;
  /** Of its own domain; null: it has no HTTPS. */
  readonly certificate: CertificateRow | null;
  /** Where visitors find it now; null: it is a TCP port or a wildcard. */
  readonly url: string | null;
  /** The file that it belongs to, or 'command'. */
  readonly source: string;
  readonly aliases: readonly string[];
  /** Null: everybody. */
  readonly allow: readonly string[] | null;
  readonly sticky: boolean;
  readonly timeoutMs: number;
  /** Between balancer and service: 'http', 'https' or 'h2c'. Absent: the host does not say. */
  readonly protocol?: string;
  /** Names of the users of its basic authentication. Absent: no password is required. */
  readonly users?: readonly string[];
  readonly stripPrefix?: boolean;
  readonly hosts: readonly SiteOnHost[];
  /** Hosts that have an instance and fail a balancer's check. */
  readonly failing: readonly {
    readonly host: string;
    readonly answer: string;
  }[];
  /** Of its domain and aliases. */
  readonly certificates: readonly CertificateRow[];
  readonly names: readonly NameInDns[];
  /** Balancers whose requests are not counted in. */
  readonly unheard: readonly UnheardHost[];
}

export interface SiteOnHost {
  readonly host: string;
  readonly state: 'serving' | 'coming' | 'down';
  readonly reason: string | null;
  readonly todo: string | null;
  /** Since its balancer was started; null: it was not asked, or did not answer. */
  readonly count: RequestCount | null;
}

export interface RequestCount {
  /** At a TCP port: connections. */
  readonly requests: number;
  /** Answers from 500 on. */
  readonly errors: number;
  readonly open: number;
}

export interface UnheardHost {
  readonly host: string;
  /** Follows the name in a sentence. */
  readonly reason: string;
}

export interface FirewallKeptAnswer {
  readonly host: string;
  readonly outcome: Kept;
}

/** `kept`: the rules that were on trial stay. `again`: they had been taken back, and are on trial once more. */
export type Kept = 'kept' | 'again' | 'nothing';

export interface FirewallAnswer {
  /** `none`: nothing has to be closed here. `trial`: rules of `closed` run out unless they are kept. `taken-back`: they have, and the former ones count. `failed`: the rules are not as they should be. `supposed`: this is how it would be. */
  readonly state: 'in-force' | 'none' | 'trial' | 'taken-back' | 'failed' | 'supposed';
  /** For people: why it is so, and what to do. Absent: all is as it should be. */
  readonly reason?: string;
  /** Of a trial. */
  readonly leftMs?: number;
  readonly rows: readonly FirewallRow[];
  /** Containers that tried a service without declaring it. With `supposed`: connections of the last minutes that would be refused. */
  readonly refused: readonly RefusedRow[];
  /** Chains of other firewalls that drop what they do not accept, as 'table inet filter, chain input'. */
  readonly others: readonly string[];
  /** With `supposed`: the ports on which SSH listens, or will after its next start. */
  readonly sshPorts?: readonly number[];
  readonly host: string;
  /** Of the environment; with the state `supposed`, the one that was asked about. */
  readonly policy: 'own' | 'declared' | 'closed' | 'off';
  /** Hosts that count for a service: all that may run it, or those that do. */
  readonly hosts: 'potential' | 'actual';
}

export interface FirewallRow {
  /** `allowed`, `taken-over` and `closed` are ports of other programs under the policy `closed`, `foreign` under the others. */
  readonly kind:
    | 'never-closed'
    | 'site'
    | 'fixed'
    | 'number'
    | 'allowed'
    | 'taken-over'
    | 'closed'
    | 'foreign';
  /** '443/tcp', '60000-61000/udp'. */
  readonly port: string;
  /** The only address of the host that the row is about. Absent: all. */
  readonly at?: string;
  /** 'everybody', 'members', names of hosts, and networks. Empty: nobody. */
  readonly from: readonly string[];
  readonly askedBy: string;
  /** First packets of connections to this port since the table was made. Absent: they are not counted. */
  readonly letIn?: number;
  readonly refused?: number;
  /** Addresses, of the last day. Visitors are noted only at ports of other programs. */
  readonly lastRefused?: string;
  readonly lastVisitor?: string;
}

export interface RefusedRow {
  /** A service, a host, or an address. */
  readonly from: string;
  /** 'db/sql', or a port as '8080/tcp'. */
  readonly to: string;
  /** Absent: not counted. */
  readonly tries?: number;
}

export interface ValueRow {
  readonly name: string;
  /** Null: it is not set, and has no default. */
  readonly value: string | null;
  /** `missing`: it is required. `unset`: it is optional. */
  readonly from: 'environment' | 'default' | 'missing' | 'unset';
  readonly default: string | null;
  readonly description: string;
  /** The edit that wrote the value. Null: there is no value, or this host knows the edit no more. */
  readonly setBy: {
    readonly operator: string;
    readonly at: string;
    readonly edit: string;
  } | null;
  /** Services, and files on hosts as 'file NAME'. */
  readonly usedBy: readonly string[];
  /** The file that declares it. */
  readonly source: string;
}

export interface FileRow {
  readonly name: string;
  /** Of its own text; null: it has only variants. */
  readonly kind: 'template' | 'content' | null;
  readonly variants: number;
  readonly onChange: 'restart' | 'reload' | 'none';
  readonly drift: 'restore' | 'keep';
  readonly mode: string;
  readonly owner: string;
  readonly mounts: readonly {
    readonly service: string;
    readonly mount: string;
  }[];
  /** Null: it is only in containers. */
  readonly onHosts: {
    readonly path: string;
    readonly role: string;
  } | null;
  readonly source: string;
}

export interface FileDetails {
  readonly name: string;
  /** Of its own text; null: it has only variants. */
  readonly kind: 'template' | 'content' | null;
  readonly variants: number;
  readonly onChange: 'restart' | 'reload' | 'none';
  readonly drift: 'restore' | 'keep';
  readonly mode: string;
  readonly owner: string;
  readonly mounts: readonly {
    readonly service: string;
    readonly mount: string;
  }[];
  /** Null: it is only in containers. */
  readonly onHosts: {
    readonly path: string;
    readonly role: string;
  } | null;
  readonly source: string;
  /** In the order in which they are tried; `when` is null for the file's own text. */
  readonly texts: readonly {
    readonly when: Readonly<Record<string, string>> | null;
    readonly kind: 'template' | 'content';
    /** Null: it is large, or no text, and travels as a blob. */
    readonly text: string | null;
    readonly blob: string | null;
  }[];
  /** As the host that was named gets it. Absent: none was named. */
  readonly filled?: {
    readonly host: string;
    /** Null: it is large, or no text, and travels as a blob. */
    readonly text: string | null;
    readonly blob: string | null;
  };
}

export interface AlertAckAnswer {
  /** Null: nothing had to change. */
  readonly hash: string | null;
  readonly changed: number;
  /** With `wait`: names of live members that have it. */
  readonly seenBy?: readonly string[];
  /** With `dryRun`: what it would do, one line each. */
  readonly plan?: readonly string[];
  readonly warnings?: readonly string[];
  /** Plan that comes of the edit, with `dryRun` the one that would; null: nothing was planned. */
  readonly planned?: PlanAnswer | null;
  /** Nothing was written; `changed` counts what would be. Absent: it was no dry run. */
  readonly dryRun?: true;
  /** Ids of the alerts. */
  readonly acknowledged: readonly string[];
}

export interface AlertRow {
  /** '<kind>:<subject>'; what `alert ack` takes. */
  readonly id: string;
  readonly kind: string;
  readonly severity: 'warn' | 'alarm';
  readonly subject: string;
  readonly text: string;
  /** The next step for a person. */
  readonly todo: string;
  /** ISO 8601, of the earliest host that reported it. */
  readonly since: string;
  /** Hosts that report it. */
  readonly reportedBy: readonly string[];
  /** Null: nobody has seen it yet. */
  readonly acknowledged: {
    readonly at: string;
    readonly operator: string | null;
  } | null;
}

export interface AuditRow {
  readonly at: string;
  readonly seq: number;
  /** Null: nobody was logged in. */
  readonly operator: string | null;
  readonly via: string;
  readonly group: string;
  readonly command: string;
  /** Without secrets and long values. */
  readonly params: Readonly<Record<string, unknown>>;
  /** 'ok' or the code of an error. */
  readonly result: string;
}

/** Refusals of strangers, counted by the minute. */
export interface StrangerRow {
  readonly at: string;
  readonly asked: string;
  readonly address: string;
  readonly result: string;
  /** Within the minute before `at`. */
  readonly count: number;
}

export interface SeenHead {
  readonly seq: number;
  /** Hash of the newest line; '' when there is none. */
  readonly hash: string;
  readonly atWallMs: number;
}

export interface DoctorAnswer {
  readonly ok: boolean;
  readonly host: string;
  readonly checks: readonly CheckRow[];
}

export interface CheckRow {
  readonly name: string;
  readonly result: 'ok' | 'warn' | 'fail';
  readonly detail: string;
  /** The next step for a person; '' when there is none. */
  readonly todo: string;
}

/** A trouble that needs a person, by its cause: a dead host is one finding, not one for each of its services. */
export interface Finding {
  /** The same for as long as it lasts. */
  readonly id: string;
  readonly kind: string;
  readonly severity: Severity;
  /** Most urgent first; equal ones by `since`, newest first. */
  readonly rank: number;
  /** 'mail', 'h4': what a row begins with. */
  readonly subject: string;
  readonly objects: readonly {
    readonly kind: string;
    readonly name: string;
  }[];
  /** One line: '1 of 2 run · exits with code 1'. */
  readonly text: string;
  readonly todo: string;
  /** ISO 8601; null: not known. */
  readonly since: string | null;
  readonly acknowledged: {
    readonly at: string;
    readonly operator: string | null;
  } | null;
}

export type Severity = 'bad' | 'warn';

/** Up to `socket` of every daemon; the rest is absent where it belongs to no cluster. */
export interface InfoAnswer {
  readonly isMember: boolean;
  readonly version: string;
  readonly stateDir: string;
  readonly socket: string;
  /** Why this host is no member any more. */
  readonly trouble?: string;
  readonly clusterId?: string;
  readonly clusterName?: string;
  readonly env?: string;
  readonly host?: {
    readonly id: string;
    readonly node: string;
    readonly name: string | null;
  };
  readonly roles?: readonly string[];
  readonly addresses?: readonly string[];
  /** Address that others are told. */
  readonly advertise?: string | null;
  /** 'address:port' of this API. */
  readonly api?: string | null;
  /** Certificate of the cluster, PEM: every host proves itself by it. */
  readonly caPem?: string;
  readonly peerPort?: number | null;
  readonly isReady?: boolean;
  readonly engine?: 'ok' | 'absent' | 'hung' | null;
  readonly members?: {
    readonly total: number;
    readonly alive: number;
  };
  /** Under whom the call ran; null: nobody is logged in. */
  readonly operator?: string | null;
}

export interface LeaveAnswer {
  readonly name: string;
  /** Absent with `dryRun`, as is `toldPeers`. */
  readonly clusterId?: string;
  /** Live members that know of it. */
  readonly toldPeers?: number;
  /** Storage that only this host has, one line each. Absent: there is none. */
  readonly files?: readonly string[];
  /** With `dryRun`: the same lines. */
  readonly plan?: readonly string[];
}

export interface MapAnswer {
  readonly cluster: string;
  readonly env: string;
  /** Clock of the host that made the map, ISO 8601. */
  readonly at: string;
  readonly seenBy: string;
  /** '5 hosts: 4 ready, 1 dead'. */
  readonly hosts: string;
  /** '12 services: 11 right, 1 wrong'. */
  readonly services: string;
  readonly width: number;
  readonly height: number;
  readonly lanes: readonly MapLane[];
  readonly boxes: readonly MapBox[];
  /** For the box that somebody selects. */
  readonly links: readonly MapLink[];
  /** Links that are left out because there are too many. */
  readonly moreLinks: number;
}

/** Hosts of one network or of one place, or services and storage of one role. */
export interface MapLane {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  /** '10.0.1.0/24', 'dc east', 'role web': the parameter `lane` takes it. */
  readonly name: string;
  /** As drawn, line by line. */
  readonly title: readonly string[];
}

export interface MapBox {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  /** 'host/web-1', 'service/site', 'storage/files'; 'lane/10.0.1.0/24' where one box stands for a whole lane. */
  readonly id: string;
  readonly kind: 'host' | 'service' | 'storage' | 'hosts' | 'services';
  readonly name: string;
  /** Name of the lane that it stands in. */
  readonly lane: string;
  /** 'ready', 'dead: not heard since 14:01 UTC', '1 of 2 run, failing', '12 ready, 1 dead'. */
  readonly state: string;
  readonly tone: MapTone;
  /** Not heard: drawn dashed, where it always was. */
  readonly isAbsent: boolean;
  /** The whole name as drawn, line by line. */
  readonly title: readonly string[];
  /** Drawn below the state, one thing after the other, each line by line. */
  readonly facts: readonly (readonly string[])[];
  /** Of a host. */
  readonly address?: string | null;
  readonly roles?: readonly string[];
  /** Hosts, or services and storage, that a whole lane has. */
  readonly count?: number;
}

/** How it is going, for colour and sign; the words are in `state`. `off`: nobody wants it to run. */
export type MapTone = 'ok' | 'busy' | 'warn' | 'bad' | 'unknown' | 'off';

export interface MapLink {
  /** Ids of boxes: a service or storage, and what it is tied to. */
  readonly from: string;
  readonly to: string;
  readonly relation: MapRelation;
}

/** `runs`: a service has an instance on the host. `holds`: the host holds its lease. `next`: the host may take the lease over, best first. `files`: the host has files of the storage. `uses`: a service needs another one, or files of the storage. */
export type MapRelation = 'runs' | 'holds' | 'next' | 'files' | 'uses';

/** The picture as a file. */
export type MapFile =
  | {
      readonly format: 'svg';
      readonly text: string;
    }
  | {
      readonly format: 'pdf';
      readonly base64: string;
      readonly pages: number;
    };

export interface MomentAnswer {
  readonly from: string;
  readonly until: string;
  /** Oldest first. */
  readonly rows: readonly MomentRow[];
  /** Rows that are missing, farther from the moment than those that are here. */
  readonly leftOut: number;
  /** Of these hosts only the last end of each instance is known. */
  readonly unheard: readonly UnheardHost[];
}

/** Something that happened at a moment: `cluster/moment`. */
export interface MomentRow {
  readonly at: string;
  /** An event of a host, an edit of an operator, or the end of an instance's program. */
  readonly what: 'event' | 'edit' | 'end';
  /** Null: it was changed for all. */
  readonly host: string | null;
  readonly severity: 'info' | 'warn' | 'alarm';
  readonly text: string;
  /** Of an event. */
  readonly kind?: string;
  /** Of an edit. */
  readonly operator?: string;
  readonly hash?: string;
  /** Of an end. */
  readonly instance?: string;
  readonly exitCode?: number | null;
}

export interface StatusAnswer {
  /** Nothing differs. */
  readonly ok: boolean;
  readonly cluster: string;
  readonly env: string;
  readonly services: readonly ServiceRow[];
  readonly hosts: readonly {
    readonly name: string;
    readonly state: HostState;
    readonly spare: boolean;
  }[];
  readonly conflicts: number;
  /** Parts of the documents that cannot be used. */
  readonly problems: readonly string[];
  readonly alarms: readonly EventRow[];
  /** Alerts that are not over, acknowledged or not. */
  readonly alerts: readonly AlertRow[];
  /** Exclusive services that should run. */
  readonly exclusive: readonly ExclusiveRow[];
  readonly quorum: QuorumAnswer;
  readonly unplaceable: readonly string[];
  /** Inputs of the plan have changed since it was committed. */
  readonly planIsStale: boolean;
  /** One line for each difference. */
  readonly differences: readonly string[];
  /** One line for each storage of which files were set aside, which is no difference. Absent: none, or an earlier release. */
  readonly setAside?: readonly string[];
  /** One line for each long copy in progress, and for each failover whose previous primary is away. Absent: none, or an earlier release. */
  readonly replication?: readonly string[];
  /** One line for each drained host on which something stays, or that may have been forgotten. Absent: none, or an earlier release. */
  readonly drains?: readonly string[];
  /** One line for each move that waits for a window, and for each overbooked host. Absent: none, or an earlier release. */
  readonly placing?: readonly string[];
}

export interface ServiceRow {
  readonly name: string;
  readonly role: string;
  readonly image: string;
  readonly enabled: boolean;
  readonly desired: number;
  readonly running: number;
  readonly healthy: number;
  /** The worst of its instances speaks for it. */
  readonly condition: WorkState;
  /** Why it is not as desired, and what to do; null: nothing to say. */
  readonly cause: string | null;
  readonly todo: string | null;
}

/** `running`: as desired. `done`: a job that has ended well. `starting`: it is being made, or its check has not passed yet. `outdated`: it runs, but not as it is wanted now. `unhealthy`: its check fails. `failing`: its program ends, or cannot be started. `down`: no host runs it. `degraded`: some instances of a service are ready, and others are down. `stopped`, `stopping`: an operator wants it so. `standby`: made ready where its lease is not held. `unknown`: whoever could say does not answer. */
export type WorkState =
  | 'running'
  | 'done'
  | 'standby'
  | 'stopped'
  | 'stopping'
  | 'starting'
  | 'unknown'
  | 'outdated'
  | 'unhealthy'
  | 'degraded'
  | 'down'
  | 'failing';

/** For people and JSON; SWIM's status is one of several inputs. */
export type HostState = 'joining' | 'ready' | 'suspect' | 'dead' | 'draining' | 'drained' | 'left';

export interface EventRow {
  readonly at: string;
  readonly host: string;
  readonly seq: number;
  readonly kind: string;
  readonly severity: 'info' | 'warn' | 'alarm';
  readonly text: string;
  readonly details?: Readonly<Record<string, unknown>>;
}

/** Of `status`: one exclusive service. */
export interface ExclusiveRow {
  readonly service: string;
  readonly lease: string;
  readonly holder: string | null;
  readonly epoch: number;
  readonly state: string;
  /** Further host losses that it survives by itself; 0: the next may stop it, -1: it is not running or nobody may take it. */
  readonly survives: number;
  /** The reason why it survives no more losses. */
  readonly limit: string;
}

export interface QuorumAnswer {
  /** Number of the configuration in the chain, and of its generation; null: none is known here. */
  readonly n: number | null;
  readonly generation: number | null;
  readonly mode: 'none' | 'single' | 'pair' | 'majority';
  readonly voters: readonly VoterRow[];
  readonly hasQuorum: boolean;
  /** Voters that must answer for a lease to change hands. */
  readonly needed: number;
  /** Further voters that may be lost before no lease can change hands any more; -1: that is so now. */
  readonly survives: number;
  /** Consequences of the loss of one more voter, in words. */
  readonly ifOneMoreGoes: string;
  /** Why this is not seen first-hand; '' when this host's guard answers. */
  readonly note: string;
}

export interface VoterRow {
  readonly host: string;
  readonly isReachable: boolean;
  /** The voter forgot its votes, and is silent until none can matter, or until the others have added it again. */
  readonly isSilent: boolean;
  /** Null: never. */
  readonly lastHeardMs: number | null;
}

export interface ConflictRow {
  readonly id: string;
  readonly doc: string;
  readonly subject: string;
  readonly pointer: string;
  readonly values: readonly {
    readonly n: number;
    readonly value: LeafValue;
    readonly operator: string;
    readonly session: string;
    readonly hash: string;
    readonly at: string;
    readonly inForce: boolean;
  }[];
}

/** A value of one leaf. Lists are atomic: two concurrent lists are a conflict, never a merge. */
export type LeafValue = null | boolean | number | string | readonly unknown[];

/** Of `display add`. */
export interface DisplayAnswer {
  readonly name: string;
  /** Shows the cluster until the display is taken away. */
  readonly url: string;
  /** The same at every address of this host, best first. */
  readonly urls: readonly string[];
  /** SHA-256 of the certificate, of which browsers will warn. */
  readonly fingerprint: string;
}

/** Of `display ls`. */
export interface DisplayRow {
  readonly name: string;
  /** Added by him. */
  readonly operator: string;
  readonly since: string;
}

export interface ApplyAnswer {
  /** '<kind> <name>' of what this source made and the file has no longer; it stays without `prune`. */
  readonly absent: readonly string[];
  /** Services of the file that somebody has stopped. */
  readonly stopped: readonly string[];
  readonly unused: readonly UnusedFiles[];
  /** Services that share a network and may be on different hosts. Absent: none, or the daemon does not say. */
  readonly apart?: readonly ApartServices[];
  /** Storage that does not begin on the host that was named for it. Absent: none, or the daemon does not say. */
  readonly settled?: readonly SettledStorage[];
  /** Fields that the file leaves out, and that stay all the same. */
  readonly foreign: readonly ForeignFields[];
  /** Of a plan or a dry run. Absent: none, it is being done, or the daemon does not say. */
  readonly unseenImages?: readonly UnseenImage[];
  /** One for each replicated storage. Absent: none, or the daemon does not say. */
  readonly replication?: readonly ReplicationNote[];
  readonly hash: string | null;
  readonly changed: number;
  /** Made because there was none, and given to these hosts. Absent: it was not needed. */
  readonly madeRole?: {
    readonly name: string;
    readonly hosts: readonly string[];
  };
  /** '<kind> <name>' of what `prune` deletes. */
  readonly pruned: readonly string[];
  /** Fields that differ. With `dryRun` these would be written. */
  readonly changes: readonly FieldChange[];
  /** Changes that are left out of `changes`, because there are too many. */
  readonly more: number;
  /** Images that were put into the cluster first. With `dryRun` those of this host that would be. */
  readonly pushed: readonly string[];
  /** Null with `noPlan`. */
  readonly plan: PlanAnswer | null;
  readonly dryRun: boolean;
  readonly seenBy?: readonly string[];
  /** After waiting: services that run as before, because their change waits for a window or a freeze. Absent: none. */
  readonly held?: readonly string[];
}

export interface FieldChange {
  /** 'services/site/image'. */
  readonly path: string;
  readonly from: LeafValue;
  readonly to: LeafValue;
}

export interface DiffAnswer {
  readonly changes: readonly FieldChange[];
  /** Changes that are left out, because there are too many. */
  readonly more: number;
  readonly pruned: readonly string[];
  /** Of this source and no longer in the file; without `prune` they stay. */
  readonly absent: readonly string[];
  readonly foreign: readonly ForeignFields[];
}

export interface ExportedText {
  readonly format: 'yaml' | 'compose';
  readonly text: string;
}

export interface ForceVotersAnswer {
  readonly env: string;
  readonly voters: readonly string[];
  readonly dead: readonly string[];
  readonly plan?: readonly string[];
}

export interface EnvRow {
  readonly name: string;
  readonly hosts: number;
  readonly live: number;
  /** Empty where this host does not know: it is in another environment. */
  readonly voters: readonly string[];
  readonly hasQuorum: boolean | null;
  readonly frozen: boolean | null;
  readonly isOwn: boolean;
}

export interface EnvDetails {
  readonly name: string;
  readonly hosts: number;
  readonly live: number;
  /** Empty where this host does not know: it is in another environment. */
  readonly voters: readonly string[];
  readonly hasQuorum: boolean | null;
  readonly frozen: boolean | null;
  readonly isOwn: boolean;
  /** As operators have set it: 'auto' or the names of the voters wanted. */
  readonly votersWanted: 'auto' | readonly string[];
  readonly autoApply: string;
  /** When steps that cost an outage may be taken, as `Sun 02:00-05:00 Europe/Berlin`. Absent: at any time. */
  readonly window?: string;
  /** Further settings by their keys, as `env set` takes them. Absent: none is set. */
  readonly settings?: Readonly<Record<string, string>>;
  /** Level that a host must have to change anything in the environment. */
  readonly level: number;
  /** Highest level that all hosts have: `env set level` may raise it that far. */
  readonly levelMax: number;
  readonly quorum: QuorumAnswer;
  /** The host that plans automatically; null: none. */
  readonly planner: {
    readonly host: string;
    readonly epoch: number;
  } | null;
  /** Lines for people about what each choice of voters loses; empty unless there are two hosts. */
  readonly choices: readonly string[];
  /** Command that makes others the voters when those that do not answer are gone for good. Absent: enough answer. */
  readonly remedy?: string;
}

/** Salt in the hashes that name a project's files, so that nobody can guess contents by a name. */
export interface ProjectSalt {
  /** Null: nothing that travels with the project has one. */
  readonly salt: string | null;
  /** Names of all that travels with it. */
  readonly names: readonly string[];
}

export interface HistoryRow {
  readonly hash: string;
  readonly doc: string;
  readonly operator: string;
  readonly session: string;
  readonly at: string;
  readonly message: string;
  /** With `values`; of the object that was asked for, if one was. */
  readonly changes?: readonly HistoryChange[];
  /** Changes of this edit that are left out of `changes`: of other objects, or too many. */
  readonly more?: number;
  /** Fields that still have the value that this edit gave them. 0: there is nothing to undo. */
  readonly standing?: number;
  /** With `values`: `history undo` would change something now. Of a restart it would not: that is over. */
  readonly isUndoable?: boolean;
}

export interface HistoryChange {
  /** 'service mail', 'host h4', 'setting voters'. */
  readonly object: string;
  /** 'image', 'ports/http/container'; '' of a setting. 'kind' from null: the object was made; 'deleted' to true: it was removed. */
  readonly field: string;
  /** Null: not set. What is long is cut, and ends with '…'. */
  readonly from: LeafValue;
  readonly to: LeafValue;
  /** People may have written a password there: the values are not told, only whether there were any. */
  readonly isHidden?: true;
  /** The value before is not known any more, and `from` is null. */
  readonly isFromLost?: true;
  /** The field has this value now. */
  readonly stands: boolean;
}

/** Of `history undo`. */
export interface UndoAnswer {
  /** Null: nothing had to change. */
  readonly hash: string | null;
  readonly changed: number;
  /** With `wait`: names of live members that have it. */
  readonly seenBy?: readonly string[];
  /** With `dryRun`: what it would do, one line each. */
  readonly plan?: readonly string[];
  readonly warnings?: readonly string[];
  /** Plan that comes of the undo, also with `dryRun`; null: nothing is taken back. */
  readonly planned: PlanAnswer | null;
  /** Nothing was written; `changed` counts what would be. Absent: it was no dry run. */
  readonly dryRun?: true;
  /** The edit that was meant. */
  readonly of: HistoryRow;
  /** From the value now to the one before that edit. */
  readonly changes: readonly ValueChange[];
  readonly kept: readonly KeptField[];
  /** Entries that are left out of `changes` and `kept`, because there are too many. */
  readonly more: number;
}

export interface ValueChange {
  /** 'service mail', 'host h4', 'setting voters'. */
  readonly object: string;
  /** 'image', 'ports/http/container'; '' of a setting. 'kind' from null: the object was made; 'deleted' to true: it was removed. */
  readonly field: string;
  /** Null: not set. What is long is cut, and ends with '…'. */
  readonly from: LeafValue;
  readonly to: LeafValue;
  /** People may have written a password there: the values are not told, only whether there were any. */
  readonly isHidden?: true;
}

/** A field that an undo leaves as it is. */
export interface KeptField {
  readonly object: string;
  /** '': all of the object. */
  readonly field: string;
  /** Follows the field in a sentence. */
  readonly reason: string;
  /** The edit that gave it the value that it has now, where that is the reason. */
  readonly by: {
    readonly hash: string;
    readonly operator: string;
    readonly at: string;
  } | null;
}

export interface DrainAnswer {
  /** Null: nothing had to change. */
  readonly hash: string | null;
  readonly changed: number;
  /** With `wait`: names of live members that have it. */
  readonly seenBy?: readonly string[];
  /** With `dryRun`: what it would do, one line each. */
  readonly plan?: readonly string[];
  readonly warnings?: readonly string[];
  /** Plan that comes of the edit, with `dryRun` the one that would; null: nothing was planned. */
  readonly planned?: PlanAnswer | null;
  /** Nothing was written; `changed` counts what would be. Absent: it was no dry run. */
  readonly dryRun?: true;
  /** With `follow` or `wait`: what is there still. */
  readonly left?: readonly LeftWork[];
}

/** Work on a host that is being drained. */
export interface LeftWork {
  /** 'site-0'. */
  readonly instance: string;
  /** Completes 'site-0 …': 'stays: no other host can take it'. */
  readonly reason: string;
  /** False: it is on its way. */
  readonly stays: boolean;
  /** Next step, where the instance should leave and will not without a person. Absent: nobody is needed, or an earlier release. */
  readonly todo?: string;
}

export interface LackingParts {
  /** Absent: nobody can tell, as in a container, which does not see the files of its host. */
  readonly lacks?: readonly string[];
}

export interface HostLoadAnswer {
  readonly host: string;
  /** Beginning of the first step by the clock of that host, ISO 8601. */
  readonly start: string;
  readonly stepMs: number;
  /** Processors in use, on average over the step: 1.5 is one and a half. */
  readonly cores: LoadSeries;
  /** At the end of the step. */
  readonly memoryBytes: LoadSeries;
  /** Of the file system with the state directory. */
  readonly diskBytes: LoadSeries;
  /** All that the host has. */
  readonly total: {
    readonly cores: number;
    readonly memoryBytes: number;
    readonly diskBytes: number;
  };
}

/** One value for each step, oldest first, for the last hour. Null: not measured, as before the start of the host's daemon. */
export type LoadSeries = readonly (number | null)[];

export interface HostRow {
  readonly id: string;
  readonly name: string;
  readonly state: HostState;
  /** A ready host without roles. */
  readonly spare: boolean;
  readonly env: string;
  readonly roles: readonly string[];
  readonly addresses: readonly string[];
  readonly version: string | null;
  /** Milliseconds since it was last heard of here; 0 for this host; null: never in this run of the daemon. */
  readonly lastSeenMs: number | null;
  readonly meta: Readonly<Record<string, string>>;
  /** The host's own fact; null until it has arrived. */
  readonly inventory: unknown;
  readonly isSelf: boolean;
  /** 'absent', or 'hung': it does not answer. Absent: it does, or nobody knows. */
  readonly engineFault?: 'absent' | 'hung';
}

export interface HostRemovedAnswer {
  /** Null: nothing had to change. */
  readonly hash: string | null;
  readonly changed: number;
  /** With `wait`: names of live members that have it. */
  readonly seenBy?: readonly string[];
  /** With `dryRun`: what it would do, one line each. */
  readonly plan?: readonly string[];
  readonly warnings?: readonly string[];
  /** Plan that comes of the edit, with `dryRun` the one that would; null: nothing was planned. */
  readonly planned?: PlanAnswer | null;
  /** Nothing was written; `changed` counts what would be. Absent: it was no dry run. */
  readonly dryRun?: true;
  /** Name of the host that is no member any more, whether it had settings to change or not. Absent with `dryRun`. */
  readonly removed?: string;
}

export interface ReconnectAnswer {
  readonly host: string;
  /** The member was already connected, so the address was not used. */
  readonly wasConnected: boolean;
  /** With `dryRun`: what it would do. */
  readonly plan?: readonly string[];
}

export interface RescanAnswer {
  readonly host: string;
  readonly inventory: InventoryFact;
}

/** Topic 'inventory': what a host is and has, by its own account. Taken at start, on an interval and on demand; lists are bounded by whoever takes it, so that the fact stays small. Sizes are bytes. */
export interface InventoryFact {
  readonly v: 1;
  /** Wall clock of the owner, for people only. */
  readonly takenAtWallMs: number;
  readonly hostname: string;
  readonly cpu: {
    /** Processors that the kernel uses. */
    readonly count: number;
    /** Null where the machine does not say. */
    readonly physicalCores: number | null;
    readonly model: string;
    /** As Node names it: 'x64', 'arm64'. */
    readonly architecture: string;
    /** Other processors whose programs its kernel hands to an emulator, as engines name them. Absent: the host does not say. */
    readonly emulated?: readonly string[];
  };
  readonly memory: {
    readonly totalBytes: number;
    readonly availableBytes: number;
    readonly swapBytes: number;
  };
  /** The file system of the state directory: where Trellis itself needs room. */
  readonly stateDisk: {
    readonly mount: string;
    readonly totalBytes: number;
    readonly freeBytes: number;
  } | null;
  /** Local file systems, by mount point. */
  readonly filesystems: readonly {
    readonly mount: string;
    readonly type: string;
    readonly totalBytes: number;
    readonly freeBytes: number;
  }[];
  /** Whole disks. */
  readonly disks: readonly {
    readonly name: string;
    readonly sizeBytes: number;
    readonly model: string;
    readonly isRotational: boolean;
  }[];
  readonly kernel: {
    readonly release: string;
    readonly cgroup: 'v1' | 'v2' | 'none';
  };
  /** From os-release: 'debian', '12', 'Debian GNU/Linux 12 (bookworm)'. */
  readonly os: {
    readonly id: string;
    readonly version: string;
    readonly name: string;
  };
  /** Changes with every boot of the kernel. */
  readonly bootId: string;
  /** Of the installation; null where there is none. */
  readonly machineId: string | null;
  readonly engine: {
    readonly state: 'ok' | 'absent' | 'hung';
    readonly endpoint: string;
    readonly version: string | null;
    readonly apiVersion: string | null;
  };
  /** Version per tool, null when it is not there: docker, iptables, systemctl, curl, ... */
  readonly tools: Readonly<Record<string, string | null>>;
  readonly privileges: {
    readonly uid: number;
    readonly isRoot: boolean;
    /** May load packet filter rules and make network namespaces (CAP_NET_ADMIN). */
    readonly isNetAdmin: boolean;
    /** Member of the group that may use the engine, or root. */
    readonly mayUseEngine: boolean;
  };
  /** Interfaces other than containers' ends, by name. */
  readonly interfaces: readonly {
    readonly name: string;
    readonly mac: string | null;
    readonly mtu: number;
    readonly isUp: boolean;
    readonly addresses: readonly {
      readonly address: string;
      readonly prefixBits: number;
      readonly scope: 'loopback' | 'link' | 'private' | 'public';
    }[];
  }[];
  /** Runnable tasks, averaged over 1, 5 and 15 minutes. */
  readonly load: readonly number[];
  /** Parts that could not be read, and why; the rest is right. */
  readonly gaps: readonly string[];
}

export interface HostDetails {
  readonly id: string;
  readonly name: string;
  readonly state: HostState;
  /** A ready host without roles. */
  readonly spare: boolean;
  readonly env: string;
  readonly roles: readonly string[];
  readonly addresses: readonly string[];
  readonly version: string | null;
  /** Milliseconds since it was last heard of here; 0 for this host; null: never in this run of the daemon. */
  readonly lastSeenMs: number | null;
  readonly meta: Readonly<Record<string, string>>;
  /** The host's own fact; null until it has arrived. */
  readonly inventory: unknown;
  readonly isSelf: boolean;
  /** 'absent', or 'hung': it does not answer. Absent: it does, or nobody knows. */
  readonly engineFault?: 'absent' | 'hung';
  readonly node: string;
  readonly engine: string | null;
  /** Metadata that the host gave when it joined, and that nobody has confirmed with `host set`. */
  readonly ownMeta: Readonly<Record<string, string>>;
  /** Takes nothing exclusive by itself. */
  readonly frozen: boolean;
  readonly apiPort: number | null;
  readonly peerPort: number | null;
  readonly instances: readonly InstanceRow[];
}

export interface InstanceRow {
  readonly service: string;
  readonly host: string;
  readonly instance: string;
  /** As the engine says; 'missing': planned and not there; 'unknown': its host is dead; 'standby': made ready where its lease is not held. */
  readonly state: string;
  readonly health: string;
  readonly image: string;
  /** Fencing epoch where its lease is held; null elsewhere, and for what needs no lease. */
  readonly epoch: number | null;
  readonly ports: readonly {
    readonly name: string;
    readonly container: number;
    readonly host: number | null;
    readonly number: number | null;
    /** Absent: tcp. */
    readonly protocol?: 'udp';
  }[];
  /** Owner's wall clock, ISO 8601; null when it never ran. */
  readonly since: string | null;
  readonly restarts: number;
  /** Why it does not run, or why that is not certain. */
  readonly reason: string | null;
  /** The engine's own words for `reason`, for whoever looks closer. Absent: there are no others. */
  readonly engineSaid?: string;
  /** Age of the report in milliseconds. */
  readonly ageMs: number;
  readonly slot: string;
  readonly containerId: string;
  /** How long the instance has run without an end and passed its check; 0 otherwise. */
  readonly steadyMs: number;
  /** How its program ended last, also when it runs again since; null: it has not, or its host does not say. */
  readonly lastEnd: InstanceEnd | null;
  /** Last answer to its check, while that is not good: '404 for /missing'. */
  readonly healthAnswer: string | null;
  /** All that its check has written last, where that is more. Absent: it is not. */
  readonly healthOutput?: string;
  /** The container is to be made anew and still runs as it was. */
  readonly isDue: boolean;
  /** The instance gets no new traffic, and ends with its last connection. Absent: it stays. */
  readonly isLeaving?: true;
  /** Why clients do not reach it at one of its ports there; null: they do, as far as its host says. */
  readonly closedPort: string | null;
  /** 'nothing listens on port 8081': its program runs, and nobody reaches it. Absent: somebody may, as far as its host says. */
  readonly idlePort?: string;
  /** For people: what it is doing, and why it is not as desired, as `status`, `apply --wait` and alerts say it. */
  readonly condition: WorkState;
  readonly cause: string | null;
}

export interface InstanceEnd {
  /** Wall clock of the owner, for people only. */
  readonly atMs: number;
  /** As the engine tells it, 128 + N after signal N. Null: not known, or it could not even begin. */
  readonly exitCode: number | null;
  /** Killed for memory; or the program could not begin: it is not in the image, is no executable file, or is for another processor. Absent: it ended in another way. Later releases may know more words: take those for absent. */
  readonly why?: 'memory' | 'no-program' | 'not-executable' | 'other-processor';
  /** How long the program ran each time, newest last, of at most three runs. Absent: not known, or its daemon does not say. */
  readonly runsMs?: readonly number[];
  /** For people, whole: 'exit code 7', 'killed for lack of memory (its limit is 64 MiB)', 'program not found: …'. */
  readonly text: string;
}

export interface WaitedAnswer {
  readonly host: string;
  readonly state: HostState;
  readonly waitedMs: number;
}

export interface ImageRow {
  readonly reference: string;
  /** Of a push with `dryRun` '' and a size of 0, where the image is yet to be packed. */
  readonly manifest: string;
  readonly imageId: string;
  readonly sizeBytes: number;
  /** System and processor that it is for, such as 'linux/arm64'. Absent: nobody has said. */
  readonly platform?: string;
  /** Declared by the image, as '5432/tcp'. Absent: not looked at yet. */
  readonly ports?: readonly string[];
}

/** `image find`: for those who build images here that are nowhere. */
export interface ImagesFound {
  /** Of this host's engine. Null: the daemon runs without one. */
  readonly endpoint: string | null;
  /** Images that can be fetched. */
  readonly found: readonly {
    readonly image: string;
    readonly at: 'host' | 'cluster' | 'registry';
  }[];
}

export interface ImagesRemovedAnswer {
  /** Null: nothing had to change. */
  readonly hash: string | null;
  readonly changed: number;
  /** With `wait`: names of live members that have it. */
  readonly seenBy?: readonly string[];
  /** With `dryRun`: what it would do, one line each. */
  readonly plan?: readonly string[];
  readonly warnings?: readonly string[];
  /** Plan that comes of the edit, with `dryRun` the one that would; null: nothing was planned. */
  readonly planned?: PlanAnswer | null;
  /** Nothing was written; `changed` counts what would be. Absent: it was no dry run. */
  readonly dryRun?: true;
  /** With `dryRun`: the images that would be removed. */
  readonly removed: readonly string[];
}

export interface ExecAnswer {
  readonly messages?: readonly unknown[];
  readonly dropped?: number;
  readonly exitCode: number;
  readonly host: string;
  readonly instance: string;
}

/** Of a caller inside the cluster that took no stream: the newest messages, and how many went before. Over HTTP both are absent. */
export interface Collected {
  readonly messages?: readonly unknown[];
  readonly dropped?: number;
}

export interface JobHistory {
  readonly name: string;
  readonly role: string;
  readonly enabled: boolean;
  /** `once`, or its schedule. */
  readonly run: string;
  readonly timeZone: string;
  /** Null: at no time that is known. */
  readonly next: string | null;
  /** Null: it has not run yet, as far as any host knows. */
  readonly last: RunRow | null;
  /** Newest first, ten at most. */
  readonly runs: readonly RunRow[];
}

/** Shapes of the answers about jobs. A contract: add fields, never change or drop one. */
export interface RunRow {
  /** Names the run for `job/wait`. */
  readonly number: number;
  /** For which it was due, or asked for: ISO 8601, as all times here. */
  readonly due: string;
  /** An operator asked for it. */
  readonly isAsked: boolean;
  readonly host: string;
  /** `stopped`: an operator stopped the service, which is no failure. `lost`: nobody can say whether it has ended, or even begun. */
  readonly state: 'running' | 'done' | 'failed' | 'stopped' | 'lost';
  readonly started: string;
  /** Null: it runs. */
  readonly ended: string | null;
  /** Null: it runs, or there is none. */
  readonly exitCode: number | null;
  /** Milliseconds; so far, while it runs. */
  readonly durationMs: number;
  /** Why the run did not end well, for people. Null: it did, or it runs. */
  readonly why: string | null;
  /** Last lines of the newest run that failed. Absent: none are kept. */
  readonly output?: readonly string[];
  /** Scheduled runs that were skipped because this one was still running. Absent: none. */
  readonly skipped?: number;
}

export interface JobRow {
  readonly name: string;
  readonly role: string;
  readonly enabled: boolean;
  /** `once`, or its schedule. */
  readonly run: string;
  readonly timeZone: string;
  /** Null: at no time that is known. */
  readonly next: string | null;
  /** Null: it has not run yet, as far as any host knows. */
  readonly last: RunRow | null;
}

export interface InviteAnswer {
  readonly id: string;
  /** For a root shell on the new host, in the form that was asked for. */
  readonly command: string;
  readonly expiresAt: string;
  /** Secret: whoever has it may join. */
  readonly code: string;
  readonly caPem: string;
  /** 'address:port' that the new host tries. */
  readonly peers: readonly string[];
  readonly env: string;
  readonly roles: readonly string[];
  readonly uses: number;
  /** Absent: there is nothing to say. */
  readonly notes?: readonly string[];
}

export interface InviteRow {
  readonly id: string;
  readonly env: string;
  readonly roles: readonly string[];
  readonly uses: number;
  readonly used: number;
  readonly expiresAt: string;
  readonly state: InviteState;
  readonly hostName: string | null;
  readonly meta: Readonly<Record<string, string>>;
  readonly madeBy: string | null;
  readonly madeOn: string | null;
  /** Hosts that came with it, newest first: at most 32, and those that are no members only for an hour. */
  readonly progress: readonly InvitedHost[];
}

export type InviteState = 'open' | 'expired' | 'used-up' | 'revoked';

export interface InvitedHost {
  /** Null: it has not said. */
  readonly host: string | null;
  /** From which it was heard; '' when nobody knows. */
  readonly address: string;
  /** `asked`: for the installer; `checked`: its code is good, it installs; `refused`: see `reason`, it may try again; `joined`: a member that is not ready yet. */
  readonly step: 'asked' | 'checked' | 'refused' | 'joined' | 'ready';
  /** Only of `refused`. */
  readonly reason: string | null;
  readonly todo: string | null;
  /** Of its last step; of a member, when it was admitted. */
  readonly at: string;
}

export interface InviteWatchAnswer {
  readonly id: string;
  readonly progress: readonly InvitedHost[];
}

/** Of `lease switch` and the others that change a holder: what `lease ls` says of it afterwards, and how it came to that. */
export interface MoveAnswer {
  /** 'service/prod/0123456789abcdef'. */
  readonly name: string;
  /** For people: 'service db'. */
  readonly title: string;
  /** Host; null: nobody that this host knows of. */
  readonly holder: string | null;
  /** Fencing epoch of the holder, or the newest that was heard of; 0: never held. */
  readonly epoch: number;
  readonly voters: readonly string[];
  /** Of the holder's authority, as known here; renewed long before it ends. Null: not known, not held or parked. */
  readonly expiresInMs: number | null;
  readonly from: string | null;
  readonly to: string | null;
  readonly tookMs: number;
  /** With `dryRun`: what it would do, one line each. */
  readonly plan?: readonly string[];
}

/** Shapes of the answers about leases, voters and alerts that programs parse: types only, shared with the client's views. A contract: add fields, never change or drop one. Hosts are names; durations are milliseconds. */
export interface LeaseRow {
  /** 'service/prod/0123456789abcdef'. */
  readonly name: string;
  /** For people: 'service db'. */
  readonly title: string;
  /** Services that run under it. */
  readonly services: readonly string[];
  /** Host; null: nobody that this host knows of. */
  readonly holder: string | null;
  /** Fencing epoch of the holder, or the newest that was heard of; 0: never held. */
  readonly epoch: number;
  /** 'opening', 'active', 'frozen', 'handing-over' or 'parked' of the holder; 'acquiring' or 'waiting' here; else 'free'. */
  readonly state: string;
  readonly voters: readonly string[];
  /** Of the holder's authority, as known here; renewed long before it ends. Null: not known, not held or parked. */
  readonly expiresInMs: number | null;
  /** Best first. */
  readonly candidates: readonly string[];
  readonly profile: string | null;
  readonly onLoss: string | null;
  /** No automatic takeover: of the lease itself or of the whole environment. */
  readonly frozen: boolean;
  /** Troubles for a person, one line each; empty when all is well. */
  readonly trouble: readonly string[];
}

export interface ParkAnswer {
  readonly host: string;
  /** Titles; empty: everything that the host holds. */
  readonly leases: readonly string[];
  readonly parked: boolean;
}

export interface LeaseDetails {
  /** 'service/prod/0123456789abcdef'. */
  readonly name: string;
  /** For people: 'service db'. */
  readonly title: string;
  /** Services that run under it. */
  readonly services: readonly string[];
  /** Host; null: nobody that this host knows of. */
  readonly holder: string | null;
  /** Fencing epoch of the holder, or the newest that was heard of; 0: never held. */
  readonly epoch: number;
  /** 'opening', 'active', 'frozen', 'handing-over' or 'parked' of the holder; 'acquiring' or 'waiting' here; else 'free'. */
  readonly state: string;
  readonly voters: readonly string[];
  /** Of the holder's authority, as known here; renewed long before it ends. Null: not known, not held or parked. */
  readonly expiresInMs: number | null;
  readonly profile: string | null;
  readonly onLoss: string | null;
  /** No automatic takeover: of the lease itself or of the whole environment. */
  readonly frozen: boolean;
  /** Troubles for a person, one line each; empty when all is well. */
  readonly trouble: readonly string[];
  readonly env: string;
  /** When the holder took it, ISO 8601 by the holder's clock; null: not known here. */
  readonly since: string | null;
  readonly candidates: readonly CandidateRow[];
  /** A handover on its way, as the holder says; `to` null: the best of those that get ready. Null: there is none. */
  readonly moving: {
    readonly to: string | null;
    readonly step: 'preparing' | 'stopping' | 'clearing' | 'settling';
  } | null;
  /** Of the holder, as far as it could be asked. */
  readonly gate: {
    readonly host: string;
    readonly state: string;
    readonly fault: string | null;
  } | null;
  readonly timing: LeaseTiming | null;
  /** Newest last. */
  readonly history: readonly LeaseHistoryRow[];
  readonly quorum: QuorumAnswer;
  /** Host losses, of any hosts, that it survives by itself; see `QuorumAnswer.survives`. */
  readonly survives: number;
  /** Which host this was answered from: the holder's where it could be asked. */
  readonly seenFrom: string;
}

export interface CandidateRow {
  readonly host: string;
  /** From 1; null: it is no candidate, although it carries the role. */
  readonly place: number | null;
  readonly isHolder: boolean;
  /** Would take the lease if the holder were gone now. */
  readonly mayTake: boolean;
  /** Why not. */
  readonly reasons: readonly CandidateReason[];
}

export interface CandidateReason {
  readonly code:
    | 'dead'
    | 'drained'
    | 'host-frozen'
    | 'lease-frozen'
    | 'environment-frozen'
    | 'engine-down'
    | 'guard-down'
    | 'gate-fault'
    | 'not-in-sync'
    | 'start-failed'
    | 'unfit';
  readonly text: string;
}

/** Of the profile. */
export interface LeaseTiming {
  readonly exclusionMs: number;
  readonly authorityMs: number;
  readonly renewMs: number;
  readonly freezeBeforeMs: number;
  readonly killBeforeMs: number;
}

export interface LeaseHistoryRow {
  readonly epoch: number;
  readonly host: string;
  readonly what: string;
  readonly why: string;
  /** ISO 8601 by the clock of the host that noted it. */
  readonly at: string;
}

export interface YieldAnswer {
  readonly host: string;
  /** Titles of what it held. */
  readonly leases: readonly string[];
}

export interface NameRow {
  readonly service: string;
  /** '<service>.<env>.internal', at `address`, where the port has `number`. */
  readonly name: string;
  readonly address: string;
  /** At which the port has the number that it has inside: `container`. In containers the service's plain name leads there. Absent: not every host knows of such addresses. */
  readonly ownAddress?: string;
  readonly port: string;
  readonly protocol: string;
  readonly number: number | null;
  readonly container: number;
  /** '<address>:<port>' that this host sends to. */
  readonly targets: readonly string[];
}

export interface OperatorCodeAnswer {
  readonly name: string;
  readonly right: string;
  /** Null: in all environments. */
  readonly env: string | null;
  /** Secret: whoever has it becomes this operator. */
  readonly code: string;
  readonly expiresAt: string;
  /** An earlier code for this name has ended. */
  readonly isReplaced: boolean;
}

export interface EnterAnswer {
  readonly operator: string;
  /** Id of the login. */
  readonly session: string;
  readonly expiresAt: string;
  /** Over HTTPS only: for the header `authorization: Bearer TOKEN`, at this host alone, until `expiresAt`. */
  readonly token?: string;
  /** Made because none was given; shown once, kept nowhere. */
  readonly passphrase?: string;
}

export interface OperatorRightsAnswer {
  readonly name: string;
  readonly rights: readonly {
    readonly right: string;
    readonly env?: string | null;
  }[];
}

/** Of `operator login`, `enter` and `redeem`. */
export interface LoginAnswer {
  readonly operator: string;
  /** Id of the login. */
  readonly session: string;
  readonly expiresAt: string;
  /** Over HTTPS only: for the header `authorization: Bearer TOKEN`, at this host alone, until `expiresAt`. */
  readonly token?: string;
}

export interface LoginsAnswer {
  readonly logins: readonly LoginRow[];
  /** Logins there that have changed nothing are missing. */
  readonly unheard: readonly UnheardHost[];
}

export interface LoginRow {
  /** The beginning of its session's id. */
  readonly id: string;
  readonly operator: string;
  readonly host: string;
  readonly until: string;
  /** By its host. False: known from what was signed with it, and it may have ended since. */
  readonly isHeard: boolean;
}

/** Of `logout --all` and `--login`. */
export interface LogoutAnswer {
  readonly operators: readonly string[];
  /** By the public key of the login. `session`: of a browser, which alone has ended; the login goes on. */
  readonly ended: readonly {
    readonly login: string;
    readonly operator: string;
    readonly session?: string;
  }[];
  /** Logins that were meant, and that the caller may not end. */
  readonly refused: number;
  readonly notReached: readonly UnheardHost[];
  /** The operator whose login this host's socket uses from now on; null: none. */
  readonly next?: string | null;
}

/** Of a `logout` on this host, or of this token. */
export interface OwnLogoutAnswer {
  readonly operators: readonly string[];
  /** Operator under whose login the socket of this host acts from now on; null: nobody. Absent over HTTPS. */
  readonly next?: string | null;
}

export interface OperatorRow {
  readonly name: string;
  /** The beginning of his public key. */
  readonly key: string;
  readonly state: 'active' | 'invited';
  /** `env` null: in all environments. */
  readonly rights: readonly {
    readonly right: string;
    readonly env: string | null;
  }[];
  /** Of the code, while he is invited. */
  readonly expiresAt: string | null;
}

export interface PassphraseAnswer {
  readonly operator: string;
  readonly newKey: boolean;
  /** Made because none was given; shown once, kept nowhere. */
  readonly passphrase?: string;
}

export interface RevertAnswer {
  /** Null: nothing had to change. */
  readonly hash: string | null;
  readonly changed: number;
  /** With `wait`: names of live members that have it. */
  readonly seenBy?: readonly string[];
  /** With `dryRun`: what it would do, one line each. */
  readonly plan?: readonly string[];
  readonly warnings?: readonly string[];
  /** Plan that comes of the edit, with `dryRun` the one that would; null: nothing was planned. */
  readonly planned?: PlanAnswer | null;
  /** Nothing was written; `changed` counts what would be. Absent: it was no dry run. */
  readonly dryRun?: true;
  readonly changes: readonly ChangeRow[];
  /** Values that stay, since others have worked on the same objects. */
  readonly kept: number;
}

export interface ChangeRow {
  /** Name of the object and its field. */
  readonly field: string;
  readonly now: string | null;
  readonly before: string | null;
  readonly at: string;
  /** Of the login that it was signed with. */
  readonly host: string;
  readonly login: string;
}

export interface OperatorRemovedAnswer {
  readonly name: string;
  /** There was only a code for him. */
  readonly wasInvited: boolean;
  /** Values in force that he had set. */
  readonly changes: number;
  /** One line for each step that was taken, or with `dryRun` would be. */
  readonly plan: readonly string[];
}

/** All three null: nobody is logged in. */
export interface WhoAnswer {
  readonly operator: string | null;
  readonly session: string | null;
  readonly expiresAt: string | null;
  readonly via: 'socket' | 'https' | 'peer';
}

export interface AdviceAnswer {
  readonly recommendations: readonly Recommendation[];
  /** Instances that fit on no host, as 'big-0'. Absent: none, or an earlier release. */
  readonly unplaceable?: readonly string[];
}

export interface Recommendation {
  readonly text: string;
  /** Carries it out. */
  readonly command: string;
}

/** Ground for a project of some name. */
export interface ProjectGround {
  /** Of the environment: hosts know fields up to this one. Absent: a host of an earlier release has answered. */
  readonly level?: number;
  /** As it is now; null: there is none of this name. */
  readonly project: {
    readonly role: string;
    readonly mayMove: boolean;
    readonly source: string;
    /** From where it was applied last. Absent: nobody knows. */
    readonly origin?: {
      readonly host: string;
      readonly isSelf: boolean;
      readonly directory: string;
    };
    /** Profiles whose services the project has, besides services without a profile. Absent: none. */
    readonly profiles?: readonly string[];
    /** Images of its services, without tags, by their names in the file. Absent: a host of an earlier release has answered. */
    readonly images?: Readonly<Record<string, string>>;
    /** Packed files travel with it, see `file salt`. Absent: a host of an earlier release has answered. */
    readonly hasFiles?: boolean;
    /** Host that holds its lease. Absent: none does, or it has none. */
    readonly runsOn?: string;
  } | null;
  readonly roles: readonly {
    readonly name: string;
    readonly hosts: readonly string[];
  }[];
  readonly hosts: readonly {
    readonly name: string;
    readonly roles: readonly string[];
    readonly isSelf: boolean;
    readonly isAlive: boolean;
    /** Why it cannot hold leases; null: it can. */
    readonly leaseFault: string | null;
    /** For a new project: the only voter of two hosts. Absent: no. */
    readonly isSoleVoter?: true;
    /** Something lies where a new project would have its data. */
    readonly hasFiles: boolean;
    /** Of the directories and devices that were asked for. Absent: nobody asked, or the host does not say. */
    readonly lacks?: readonly string[];
    /** Ports that services there have on that host alone: '8123/tcp'. Absent: a host of an earlier release has answered. */
    readonly ports?: readonly string[];
  }[];
  /** Ports of the images that were asked about, where they are known to declare any. */
  readonly declared?: Readonly<Record<string, readonly string[]>>;
  /** Do the images that were asked about bring a health check? Without those that nobody here knows. */
  readonly checks?: Readonly<Record<string, boolean>>;
  /** Volumes with files that this host's engine has from elsewhere. Absent: the project is not new, or nobody knows. */
  readonly volumes?: readonly OthersVolume[];
  /** Other projects that were applied from this host last. Absent: the project is not new. */
  readonly others?: readonly FormerProject[];
  /** Volumes of a new project for which this host has files already, by their directories. */
  readonly begun?: readonly string[];
}

export interface OthersVolume {
  readonly name: string;
  /** In which its files are, as the engine sees its host. */
  readonly directory: string;
  /** Project of Docker Compose, and the volume's name in the file of that; null: made by something else. */
  readonly project: string | null;
  readonly volume: string | null;
}

/** A project that was applied from a directory of this host: a new one may be the same under another name. */
export interface FormerProject {
  readonly name: string;
  readonly directory: string;
  /** Without the project's name in front. */
  readonly services: readonly string[];
  /** By these names, without tags and without the project's name in front. Absent: a host of an earlier release has answered. */
  readonly images?: Readonly<Record<string, string>>;
}

export interface ProjectRow {
  /** Name of a Compose project, or the path of another file: `project stop` takes both. */
  readonly name: string;
  /** Where its storage is active, then all others on which something of it runs. */
  readonly hosts: readonly string[];
  readonly services: readonly {
    readonly name: string;
    readonly condition: WorkState;
  }[];
}

export interface RoleRow {
  readonly name: string;
  readonly minHosts: number;
  readonly dedicated: boolean;
  /** Names; live ones only in `live`. */
  readonly hosts: readonly string[];
  readonly live: number;
  readonly services: readonly string[];
  /** False: used or carried, but created by nobody. */
  readonly exists: boolean;
}

export interface ServiceLoadAnswer {
  readonly service: string;
  readonly instances: readonly InstanceLoad[];
  /** Hosts that run it and told nothing. */
  readonly unheard: readonly UnheardHost[];
}

export interface InstanceLoad {
  readonly host: string;
  /** Beginning of the first step by the clock of that host, ISO 8601. */
  readonly start: string;
  readonly stepMs: number;
  /** '<service>-<slot>'. */
  readonly instance: string;
  readonly cores: LoadSeries;
  readonly memoryBytes: LoadSeries;
}

export interface LogsAnswer {
  readonly messages?: readonly unknown[];
  readonly dropped?: number;
  /** Instances whose output is missing or not whole. */
  readonly failed: readonly FailedLog[];
}

export interface FailedLog {
  readonly instance: string;
  readonly host: string;
  readonly reason: string;
  /** The output of a job's run cannot be had any more, and `reason` is a whole sentence. Absent: the host gave no answer. */
  readonly isGone?: true;
}

export interface ChangeAnswer {
  readonly service: string;
  /** 'image demo/site:1 → :2, env LOG_LEVEL'. */
  readonly what: string;
  /** ':1', or 'the former version' where the image has the same name. */
  readonly from: string;
  readonly to: string;
  /** `going`: instances are replaced. `waiting`: none is replaced now, though some are to be. `halted`: the new version did not serve, and the service is to stay as it is then. `back`: it did not serve, and all instances are as before. `done`: all are as wanted. */
  readonly state: 'going' | 'waiting' | 'halted' | 'back' | 'done';
  /** The change waits because operators want it so: for a window, or in a frozen environment. Absent: it does not. */
  readonly isHeld?: true;
  /** When an operator made the change, ISO 8601; null: nobody knows any more. */
  readonly since: string | null;
  /** Host that says whose turn it is; null: none does, or no turn is needed. */
  readonly turnsFrom: string | null;
  /** In the order of the plan. */
  readonly slots: readonly ChangedSlot[];
  /** For people: how far it has come, and why it went no further; null: it is done. */
  readonly cause: string | null;
  /** Next step; null: it goes on by itself. */
  readonly todo: string | null;
  /** The command that leads back to the version before; null: there is none. */
  readonly back: string | null;
}

/** One place of a service. */
export interface ChangedSlot {
  /** 'site-0'. */
  readonly instance: string;
  readonly host: string;
  /** `there`: it is as it is to be. `replacing`: its host replaces it now. `waiting`: it runs as before, until its turn comes. `refused`: the new version did not serve there. `missing`: nothing serves there. */
  readonly state: 'there' | 'replacing' | 'waiting' | 'refused' | 'missing';
  /** As `from` and `to`; null: nothing runs. */
  readonly version: string | null;
  /** Why the new version did not serve there, or why it cannot be tried now; null: nothing is known. */
  readonly why: string | null;
}

export interface ServiceDetails {
  readonly name: string;
  readonly role: string;
  readonly image: string;
  readonly enabled: boolean;
  readonly desired: number;
  readonly running: number;
  readonly healthy: number;
  /** The worst of its instances speaks for it. */
  readonly condition: WorkState;
  /** Why it is not as desired, and what to do; null: nothing to say. */
  readonly cause: string | null;
  readonly todo: string | null;
  readonly id: string;
  readonly source: string;
  /** '<service>.<env>.internal'. */
  readonly address: string;
  readonly ports: readonly {
    readonly name: string;
    readonly container: number;
    readonly host: number | null;
    readonly number: number | null;
    readonly protocol: string;
    readonly expose: string;
  }[];
  /** As desired. */
  readonly spec: unknown;
  /** When it runs and how it went, of a job. Absent: it is none, or a daemon of an earlier release answers. */
  readonly job?: JobRow;
  readonly placements: readonly {
    readonly slot: string;
    readonly host: string;
  }[];
  readonly instances: readonly InstanceRow[];
  /** The last change of the service, and how far that has come. Absent: it has not changed since it was made, or a daemon of an earlier release answers. */
  readonly change?: ChangeAnswer;
}

export interface ConvertAnswer {
  readonly name: string;
  /** The primary. */
  readonly host: string;
  /** 'snapshots' or 'rsync'. */
  readonly method: string;
  /** False in a dry run, and if the storage already uses the method. */
  readonly isChanged: boolean;
  /** Holds the previous files on `host`. Absent: there were none. */
  readonly aside?: string;
  /** With `dryRun`: what would be done, one line each. Absent: nothing. */
  readonly plan?: readonly string[];
}

/** Of `restore`, too. */
export interface DiscardAnswer {
  readonly host: string;
  readonly name: string;
  readonly aside: string;
  /** With `dryRun`: what would be done, one line each. */
  readonly plan?: readonly string[];
}

export interface StorageRow {
  /** Of storage that is wanted no more its path. */
  readonly name: string;
  /** '': it is wanted no more, and some of it was set aside, or stays where it was. */
  readonly id: string;
  readonly driver: string;
  readonly role: string;
  readonly path: string;
  /** All hosts see the same directory. */
  readonly shared: boolean;
  /** 'storage dbdata'; null: it is not exclusive. */
  readonly lease: string | null;
  /** Host that holds it; null: nobody that this host knows of. */
  readonly active: string | null;
  /** Of the holder; 0: never held. */
  readonly epoch: number;
  /** Names of the services that use it. */
  readonly services: readonly string[];
  /** Hosts of its role, by name. */
  readonly hosts: readonly StorageCopyRow[];
  /** 'snapshots' or 'rsync'. Absent: it is not replicated, or has never been active. */
  readonly method?: string;
  /** Absent: no host has writes that the last failover left behind. */
  readonly lostWrites?: LostWrites;
}

export interface StorageCopyRow {
  readonly host: string;
  /** False: what is said here it said before it died. */
  readonly isAlive: boolean;
  /** 'active', 'replica', 'absent', 'failed'; 'unknown': it has said nothing. */
  readonly state: string;
  readonly epoch: number;
  readonly version: number;
  /** Age of the oldest write that the copy lacks, as its host last said; 0: nothing is known to be missing; null: not known. */
  readonly lagMs: number | null;
  /** This host may take over. */
  readonly isInSync: boolean;
  readonly bytes: number;
  /** Since it said so; null: never. */
  readonly ageMs: number | null;
  /** Why it could not be copied; null: it could. */
  readonly reason: string | null;
  /** There is something under the path, or a whole copy beside it; null: it does not say. */
  readonly hasFiles: boolean | null;
  /** Of all hosts the highest ran on it last; 0: never. */
  readonly use: number;
  /** Files remain under the path of a storage that was removed. Absent: there are none, or the host does not say. */
  readonly isLeft?: true;
  /** Describes a long copy that is in progress. Absent: there is none. */
  readonly progress?: string;
  /** Newest first. */
  readonly asides: readonly AsideRow[];
}

/** Set aside beside a path, because it was in the way or because nobody else may have it. Stays until somebody discards it. */
export interface AsideRow {
  readonly name: string;
  /** ISO 8601, by the clock of its host. */
  readonly at: string;
  /** Null: not counted yet. */
  readonly bytes: number | null;
}

export interface LostWrites {
  /** The previous primary, which has the writes. */
  readonly host: string;
  /** Holds the data of that host; null until the host has returned. */
  readonly aside: string | null;
  /** When the failover happened, ISO 8601. */
  readonly at: string;
  /** The storage continued with the data of this time; null: not known. */
  readonly dataAt: string | null;
  /** An estimate of the period whose writes are missing; null: not known. */
  readonly missingMs: number | null;
  readonly text: string;
  readonly todo: string;
}

export interface RollbackAnswer {
  readonly name: string;
  /** The primary. */
  readonly host: string;
  readonly snapshot: SnapshotRow;
  /** ID of the snapshot that holds the replaced data. Absent in a dry run. */
  readonly undo?: string;
  /** With `dryRun`: what would be done, one line each. */
  readonly plan?: readonly string[];
}

export interface SnapshotRow {
  /** The same on every host: '20261226T165820.123Z'. */
  readonly id: string;
  /** '' if it has none. */
  readonly label: string;
  /** ISO 8601, by the clock of the host that took it. */
  readonly at: string;
  /** Why it is kept: 'manual', 'before-update', 'before-rollback', 'hourly', 'daily', 'latest' or 'replication'. */
  readonly reason: string;
  readonly hosts: readonly string[];
}

export interface SnapshotAnswer {
  readonly name: string;
  /** With the hosts on which it was taken or deleted. Absent in the dry run of taking one. */
  readonly snapshot?: SnapshotRow;
  /** After a deletion: hosts that may still have the snapshot. */
  readonly unreachable?: readonly UnheardHost[];
  /** With `dryRun`: what would be done, one line each. */
  readonly plan?: readonly string[];
}

export interface SnapshotsAnswer {
  readonly name: string;
  /** Oldest first. */
  readonly snapshots: readonly SnapshotRow[];
  /** Hosts whose snapshots are not listed. */
  readonly unreachable: readonly UnheardHost[];
}

export interface VolumeRow {
  readonly name: string;
  readonly host: string;
  readonly service: string;
  readonly instance: string;
  /** Where it is inside. */
  readonly path: string;
  /** A container has it, running or not. */
  readonly isUsed: boolean;
  readonly isHostAlive: boolean;
}

export interface VolumesRemovedAnswer {
  readonly removed: readonly string[];
  /** One line for each that was deleted, or with `dryRun` would be. */
  readonly plan: readonly string[];
}

/** One line of the stream. */
export interface LiveMessage {
  /** Goes on from here when it is given back. */
  readonly mark: string;
  /** Forget every row that you know, these are all. Of `instances` this holds for the first message of each call instead. */
  readonly isWhole: boolean;
  /** Clock of the host that tells, ISO 8601. */
  readonly at: string;
  readonly set: {
    readonly cluster?: RowsCluster;
    readonly findings?: RowsFindings;
    readonly services?: RowsServices;
    readonly hosts?: RowsHosts;
    readonly leases?: RowsLeases;
    readonly conflicts?: RowsConflicts;
    readonly events?: RowsEvents;
    readonly instances?: RowsInstances;
  };
  readonly gone: {
    readonly cluster?: readonly string[];
    readonly findings?: readonly string[];
    readonly services?: readonly string[];
    readonly hosts?: readonly string[];
    readonly leases?: readonly string[];
    readonly conflicts?: readonly string[];
    readonly events?: readonly string[];
    readonly instances?: readonly string[];
  };
}

export type RowsCluster = Readonly<Record<string, LiveCluster>>;

/** One entry, 'cluster'. */
export interface LiveCluster {
  readonly name: string;
  readonly env: string;
  /** The host that tells this, its release, and whom it hears. */
  readonly host: string;
  readonly version: string;
  readonly hosts: number;
  readonly hostsSeen: number;
  readonly quorum: {
    readonly mode: 'none' | 'single' | 'pair' | 'majority';
    readonly has: boolean;
    /** Further voters that may go; -1: none, nothing exclusive changes hands now. */
    readonly survives: number;
    readonly ifOneMoreGoes: string;
  };
  /** Where the same page is, best first: the hosts that are heard, by name, 'address:port'. */
  readonly peers: readonly {
    readonly host: string;
    readonly address: string;
    /** Environment of that host: the page that it serves shows this one. */
    readonly env?: string;
  }[];
  /** Steps of the plan that nobody has applied. */
  readonly stepsWaiting: number;
  /** Hash of the last edit that arrived here; null: there was none. */
  readonly newestEdit: string | null;
  /** Why this host is out of the cluster; null: it is a member. */
  readonly removed: string | null;
}

export type RowsFindings = Readonly<Record<string, Finding>>;

export type RowsServices = Readonly<Record<string, LiveService>>;

export interface LiveService {
  readonly name: string;
  readonly role: string;
  readonly image: string;
  readonly enabled: boolean;
  readonly desired: number;
  readonly running: number;
  readonly healthy: number;
  /** The worst of its instances speaks for it. */
  readonly condition: WorkState;
  /** Why it is not as desired, and what to do; null: nothing to say. */
  readonly cause: string | null;
  readonly todo: string | null;
  /** The service's last change, while that is under way or went back by itself; at most 200 places. Absent: none, or an earlier release. */
  readonly change?: ChangeAnswer;
  /** The service's last change, complete or not: `service/show` tells more of it. Absent: there was none, or an earlier release. */
  readonly lastChange?: {
    readonly number: number;
    readonly isDone: boolean;
  };
  /** One for each wanted instance; at most 200, `desired` has the number. */
  readonly marks: readonly LiveMark[];
  readonly exclusive: boolean;
  /** Compose project or file it came from. */
  readonly source: string;
  readonly ports: readonly {
    readonly name: string;
    readonly container: number;
    readonly host: number | null;
  }[];
}

export interface LiveMark {
  readonly slot: string;
  /** Null: no host has it. */
  readonly host: string | null;
  /** As `InstanceRow.condition`. */
  readonly condition: string;
}

export type RowsHosts = Readonly<Record<string, LiveHost>>;

export interface LiveHost {
  readonly id: string;
  readonly name: string;
  readonly state: HostState;
  readonly spare: boolean;
  readonly env: string;
  readonly roles: readonly string[];
  readonly addresses: readonly string[];
  readonly version: string | null;
  readonly isSelf: boolean;
  /** ISO 8601: since when it is not heard; null while it is. */
  readonly silentSince: string | null;
  readonly instances: number;
  readonly cores: number | null;
  readonly memoryBytes: number | null;
  readonly system: string | null;
  /** Notes of people, such as its site. */
  readonly meta: Readonly<Record<string, string>>;
  /** As `HostRow.engineFault`. */
  readonly engineFault?: 'absent' | 'hung';
  /** An operator has drained the host, and it answers. Absent: not so, or an earlier release. */
  readonly drain?: LiveDrain;
}

export interface LiveDrain {
  /** ISO 8601; null: not known. */
  readonly since: string | null;
  /** The drain ends by itself when the host has started again. */
  readonly endsWithBoot: boolean;
  /** Instances that are still there; at most 200. */
  readonly left: readonly LeftWork[];
}

export type RowsLeases = Readonly<
  Record<
    string,
    {
      /** 'service/prod/0123456789abcdef'. */
      readonly name: string;
      /** For people: 'service db'. */
      readonly title: string;
      /** Services that run under it. */
      readonly services: readonly string[];
      /** Host; null: nobody that this host knows of. */
      readonly holder: string | null;
      /** Fencing epoch of the holder, or the newest that was heard of; 0: never held. */
      readonly epoch: number;
      /** 'opening', 'active', 'frozen', 'handing-over' or 'parked' of the holder; 'acquiring' or 'waiting' here; else 'free'. */
      readonly state: string;
      readonly voters: readonly string[];
      /** Best first. */
      readonly candidates: readonly string[];
      readonly profile: string | null;
      readonly onLoss: string | null;
      /** No automatic takeover: of the lease itself or of the whole environment. */
      readonly frozen: boolean;
      /** Troubles for a person, one line each; empty when all is well. */
      readonly trouble: readonly string[];
    }
  >
>;

export type RowsConflicts = Readonly<Record<string, ConflictRow>>;

export type RowsEvents = Readonly<Record<string, EventRow>>;

export type RowsInstances = Readonly<Record<string, InstanceRow>>;

/** `data` of `service/logs` and of `service/exec`. */
export interface OutputChunk {
  readonly host: string;
  readonly instance: string;
  readonly stream: 'stdout' | 'stderr';
  /** Base64 of what the program wrote; it may end in the middle of a line or a letter. */
  readonly bytes: string;
}

/** Instead of it where `text` was asked for: one line. */
export interface OutputText {
  readonly host: string;
  readonly instance: string;
  readonly stream: 'stdout' | 'stderr';
  /** By the clock of its host, ISO 8601 with nine digits after the second; `before` takes it as it is. */
  readonly at: string;
  /** Terminal escapes are as they came; what is no UTF-8 is replaced. */
  readonly text: string;
  /** The line was too long: the text ends with '…', and so much of it is missing. */
  readonly leftOutBytes?: number;
}

/** Where `ends` was asked for, between the output of two tries. */
export interface OutputEnd {
  readonly host: string;
  readonly instance: string;
  readonly at: string;
  /** For people: 'exit code 1', 'stopped by Trellis'. */
  readonly ended: string;
  /** Null: nobody knows. */
  readonly exitCode: number | null;
  /** Trellis has ended it: that is no failure. */
  readonly isOwn?: true;
}

/** Where one goes on after a break (`after` with `follow`), and more was said meanwhile than `tail`: before `at` there is more. */
export interface OutputGap {
  readonly host: string;
  readonly instance: string;
  readonly at: string;
  readonly isGap: true;
}

/** First `data` of `service/logs`: whose output follows. */
export interface OutputOf {
  readonly instances: readonly string[];
}

export type ClientLine =
  | {
      readonly type: 'input';
      /** Base64, for the command's standard input. */
      readonly bytes: string;
    }
  | {
      readonly type: 'end';
    }
  | {
      readonly type: 'resize';
      readonly columns: number;
      readonly rows: number;
    };

/** As `GET /api/v1/events` sends it: the entry as it is kept, and what `EventRow` has besides. */
export interface FollowedEvent {
  /** Id of the host. */
  readonly host: string;
  readonly hostName: string;
  readonly seq: number;
  /** Milliseconds since 1970, by the clock of that host. */
  readonly atWallMs: number;
  /** The same as ISO 8601. */
  readonly at: string;
  readonly kind: string;
  readonly severity: 'info' | 'warn' | 'alarm';
  readonly text: string;
  readonly details?: Readonly<Record<string, unknown>>;
}

/** First line of a two-way call that takes its input by further requests. */
export interface CallLine {
  readonly type: 'call';
  /** Goes into their path. */
  readonly call: string;
}

export interface IntroduceAnswer {
  /** Records that were new. */
  readonly added: number;
  /** Base64 of the records that prove the removal of the host that asks. Absent: it was not removed. */
  readonly removal?: readonly string[];
}

/** By group and command. */
export interface Operations {
  /** say that an alert or finding has been seen */
  'alert/ack': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly id?: string | undefined;
      /** all that nobody has seen yet */
      readonly all?: boolean | undefined;
    };
    readonly answer: AlertAckAnswer;
    readonly message: never;
  };
  /** alerts that are not over, and who has seen them */
  'alert/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly AlertRow[];
    readonly message: never;
  };
  /** who ran what on this host */
  'audit/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** ask this host; default: this one */
      readonly host?: string | undefined;
      /** entries; default 50 */
      readonly max?: number | undefined;
      /** logins and joins over HTTPS that were refused, counted by the minute */
      readonly strangers?: boolean | undefined;
    };
    readonly answer: readonly AuditRow[] | readonly StrangerRow[];
    readonly message: never;
  };
  /** what this host has noted of the audit log of another */
  'audit/seen': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly node: string;
    };
    readonly answer: readonly SeenHead[];
    readonly message: never;
  };
  /** list certificates: until when they hold, who has them, and why one is missing */
  'cert/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly CertificateRow[];
    readonly message: never;
  };
  /** upload a certificate with its key, or replace one */
  'cert/put': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
      readonly chain: string;
      readonly key?: string | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
    };
    readonly answer: CertificatePutAnswer;
    readonly message: never;
  };
  /** order the certificate of a domain now */
  'cert/renew': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
    };
    readonly answer: CertificateRow;
    readonly message: never;
  };
  /** remove an uploaded certificate that no site uses */
  'cert/rm': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly name: string;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** check what this host needs to work */
  'cluster/doctor': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** ask this host; default: this one */
      readonly host?: string | undefined;
    };
    readonly answer: DoctorAnswer;
    readonly message: never;
  };
  /** what needs a person, by its cause */
  'cluster/findings': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly Finding[];
    readonly message: never;
  };
  /** this host: who it is, where, in which cluster */
  'cluster/info': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: InfoAnswer;
    readonly message: never;
  };
  /** leave the cluster politely and remove all it left on this host */
  'cluster/leave': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** also when no member can be told */
      readonly force?: boolean | undefined;
      readonly dryRun?: boolean | undefined;
    };
    readonly answer: LeaveAnswer;
    readonly message: never;
  };
  /** the cluster as it is, then every change of it */
  'cluster/live': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** only these, of cluster, findings, services, hosts, leases, conflicts, events */
      readonly topics?:
        | readonly (
            | 'cluster'
            | 'findings'
            | 'services'
            | 'hosts'
            | 'leases'
            | 'conflicts'
            | 'events'
          )[]
        | undefined;
      /** also the instances of this service */
      readonly service?: string | undefined;
      /** also the instances on this host */
      readonly host?: string | undefined;
      readonly after?: string | undefined;
    };
    readonly answer: null;
    readonly message: LiveMessage;
  };
  /** hosts, services and storage as one picture */
  'cluster/map': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly format?: 'json' | 'svg' | 'pdf' | undefined;
      /** group hosts by this metadata, or by network; default: dc, site, zone or rack if most have it */
      readonly by?: string | undefined;
      /** show this lane one by one */
      readonly lane?: string | undefined;
      /** show all lanes one by one */
      readonly all?: boolean | undefined;
      /** draw what this host, service or storage is tied to */
      readonly select?: string | undefined;
      /** of an SVG: light (default) or dark */
      readonly theme?: 'light' | 'dark' | undefined;
      /** of a PDF: a4 (default) or a3 */
      readonly paper?: 'a4' | 'a3' | undefined;
    };
    readonly answer: MapAnswer | MapFile;
    readonly message: never;
  };
  /** all that happened around a moment, on all hosts, oldest first */
  'cluster/moment': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly at: string;
      readonly spanMs?: number | undefined;
      readonly isBefore?: boolean | undefined;
      readonly max?: number | undefined;
    };
    readonly answer: MomentAnswer;
    readonly message: never;
  };
  /** the cluster against its desired state */
  'cluster/status': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** also what is as it should be */
      readonly all?: boolean | undefined;
      /** how many more losses each exclusive service survives */
      readonly redundancy?: boolean | undefined;
    };
    readonly answer: StatusAnswer;
    readonly message: never;
  };
  /** a value, whether it is the environment's or the default, and who set it */
  'config/get': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
    };
    readonly answer: ValueRow;
    readonly message: never;
  };
  /** values, where each comes from, and what uses it */
  'config/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly ValueRow[];
    readonly message: never;
  };
  /** give this environment its own value; services that use it follow */
  'config/set': {
    readonly params: {
      readonly name: string;
      readonly text: string;
      /** edit only; plan later with `trellis plan` */
      readonly noPlan?: boolean | undefined;
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return when all services that use it have followed, or will not */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** wait until all of it has run for so long without an end; default 5s */
      readonly watchMs?: number | undefined;
      /** all instances follow at once, and not one after the other */
      readonly now?: boolean | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** go back to the default of a value */
  'config/unset': {
    readonly params: {
      readonly name: string;
      /** edit only; plan later with `trellis plan` */
      readonly noPlan?: boolean | undefined;
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return when all services that use it have followed, or will not */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** wait until all of it has run for so long without an end; default 5s */
      readonly watchMs?: number | undefined;
      /** all instances follow at once, and not one after the other */
      readonly now?: boolean | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** fields that were set differently at the same time */
  'conflicts/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly ConflictRow[];
    readonly message: never;
  };
  /** end a conflict */
  'conflicts/pick': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly id: string;
      readonly choice: string | number | boolean;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** make a file the desired state: edit, plan and commit in one step */
  'desired/apply': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly text: string;
      readonly fileName?: string | undefined;
      /** name under which the file's objects are kept; default: on the command line the file's path, else `file` */
      readonly source?: string | undefined;
      readonly sent?:
        | readonly {
            readonly from: string;
            readonly isExact?: boolean | undefined;
            readonly text?: string | undefined;
            readonly blob?: string | undefined;
          }[]
        | undefined;
      readonly was?: string | undefined;
      /** this environment's own value for one that is declared under `config` */
      readonly set?: Readonly<Record<string, string>> | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** edit only; plan later with `trellis plan` */
      readonly noPlan?: boolean | undefined;
      /** refuse instead of pushing local images */
      readonly noPush?: boolean | undefined;
      readonly looks?:
        | Readonly<Record<string, 'always' | 'built' | 'later' | 'never' | number>>
        | undefined;
      /** look all tags up at their registries again, also for new kinds of processors */
      readonly pull?: boolean | undefined;
      /** every host replaces its instances at once, and not one after the other */
      readonly now?: boolean | undefined;
      /** delete objects of this source that are no longer in the file */
      readonly prune?: boolean | undefined;
      /** also write fields that were changed elsewhere since the last apply */
      readonly overwrite?: boolean | undefined;
      readonly firstRole?: string | undefined;
      /** where new storage begins, with what that host has under its path */
      readonly beginOn?: string | undefined;
      readonly directory?: string | undefined;
      readonly profiles?: readonly string[] | undefined;
      /** return when all members have it and all of it runs healthily, or will not */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** wait until all of it has run for so long without an end; default 5s */
      readonly watchMs?: number | undefined;
    };
    readonly answer: ApplyAnswer;
    readonly message: never;
  };
  /** which fields a file would change */
  'desired/diff': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly text: string;
      readonly fileName?: string | undefined;
      /** name under which the file's objects are kept; default: on the command line the file's path, else `file` */
      readonly source?: string | undefined;
      readonly sent?:
        | readonly {
            readonly from: string;
            readonly isExact?: boolean | undefined;
            readonly text?: string | undefined;
            readonly blob?: string | undefined;
          }[]
        | undefined;
      /** delete objects of this source that are no longer in the file */
      readonly prune?: boolean | undefined;
    };
    readonly answer: DiffAnswer;
    readonly message: never;
  };
  /** the desired state as a file that apply takes */
  'desired/export': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** default: yaml; compose is a Compose file, of the project that --source names */
      readonly format?: 'yaml' | 'json' | 'compose' | undefined;
      /** name under which the file's objects are kept; default: on the command line the file's path, else `file` */
      readonly source?: string | undefined;
    };
    readonly answer: ExportedText | Readonly<Record<string, unknown>>;
    readonly message: never;
  };
  /** an address that shows the cluster on a wall, without a login */
  'display/add': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
    };
    readonly answer: DisplayAnswer;
    readonly message: never;
  };
  /** displays that this host shows the cluster on */
  'display/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly DisplayRow[];
    readonly message: never;
  };
  /** a display shows nothing any more */
  'display/rm': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
    };
    readonly answer: {
      readonly name: string;
    };
    readonly message: never;
  };
  /** majority lost: make the survivors the voters */
  'env/force-voters': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** survivors */
      readonly voters: readonly string[];
      /** voters that are gone for good */
      readonly dead?: readonly string[] | undefined;
      /** second confirmation: the name of the environment once more */
      readonly confirm?: string | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
    };
    readonly answer: ForceVotersAnswer;
    readonly message: never;
  };
  /** environments of the cluster */
  'env/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly EnvRow[];
    readonly message: never;
  };
  /** change a setting of the environment */
  'env/set': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly key:
        | 'voters'
        | 'frozen'
        | 'auto-apply'
        | 'level'
        | 'window'
        | 'firewall'
        | 'acme.email'
        | 'acme.directory'
        | 'acme.profile'
        | 'acme.dnsHook'
        | 'lb.trust';
      readonly value: string | readonly string[];
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** voters of this environment, and what it survives */
  'env/show': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name?: string | undefined;
    };
    readonly answer: EnvDetails;
    readonly message: never;
  };
  /** what happened, oldest first */
  'events/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** go on until interrupted */
      readonly follow?: boolean | undefined;
      /** past events; default 50 */
      readonly max?: number | undefined;
      /** not before this, such as 14:02 or 5m */
      readonly from?: string | undefined;
      /** only before this */
      readonly until?: string | undefined;
    };
    readonly answer: readonly EventRow[] | null;
    readonly message: EventRow;
  };
  /** files, and the services and hosts that have them */
  'file/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly FileRow[];
    readonly message: never;
  };
  /** bring packed files into the cluster, for services to carry along */
  'file/put': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly hash: string;
    };
    readonly answer: {
      readonly hash: string;
      readonly sizeBytes: number;
    };
    readonly message: never;
  };
  /** remove a file that a command has made */
  'file/rm': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly name: string;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** with what packed files of a project are named, so that the same files keep their names */
  'file/salt': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly source: string;
    };
    readonly answer: ProjectSalt;
    readonly message: never;
  };
  /** give a file new content, or make one; services that use it follow */
  'file/set': {
    readonly params: {
      readonly name: string;
      readonly text?: string | undefined;
      readonly blob?: string | undefined;
      /** template or content; default: as the file is, and content for a new one */
      readonly as?: 'template' | 'content' | undefined;
      /** edit only; plan later with `trellis plan` */
      readonly noPlan?: boolean | undefined;
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return when all services that use it have followed, or will not */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** wait until all of it has run for so long without an end; default 5s */
      readonly watchMs?: number | undefined;
      /** all instances follow at once, and not one after the other */
      readonly now?: boolean | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** a file with its texts, and filled in as one host gets it */
  'file/show': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
      /** only the content, filled in for this host */
      readonly host?: string | undefined;
    };
    readonly answer: FileDetails;
    readonly message: never;
  };
  /** keep a port of another program open on closed hosts */
  'firewall/allow': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** only on this host; default: on all */
      readonly host?: string | undefined;
      readonly port: string;
      /** only on hosts with this role */
      readonly role?: string | undefined;
      /** only for this network or address; default: everybody */
      readonly from?: readonly string[] | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** keep firewall rules that are on trial */
  'firewall/keep': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** on this host; default: this one */
      readonly host?: string | undefined;
    };
    readonly answer: FirewallKeptAnswer;
    readonly message: never;
  };
  /** ports of a host, who is let in, and who asked for that */
  'firewall/show': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** ask this host; default: this one */
      readonly host?: string | undefined;
      /** how it would be under own, declared, closed or off */
      readonly as?: 'own' | 'declared' | 'closed' | 'off' | undefined;
    };
    readonly answer: FirewallAnswer;
    readonly message: never;
  };
  /** close a port that was allowed or taken over */
  'firewall/strike': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** only on this host; default: on all */
      readonly host?: string | undefined;
      readonly port: string;
      /** only on hosts with this role */
      readonly role?: string | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** who changed what, newest first */
  'history/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly path?: string | undefined;
      readonly object?: string | undefined;
      /** also each field that was changed, with the value before and after */
      readonly values?: boolean | undefined;
      /** only what came before this edit or time (2026-12-20T14:00Z) */
      readonly before?: string | undefined;
      /** entries; default 50 */
      readonly max?: number | undefined;
    };
    readonly answer: readonly HistoryRow[];
    readonly message: never;
  };
  /** take back one edit, where nobody has changed it since */
  'history/undo': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly hash: string;
    };
    readonly answer: UndoAnswer;
    readonly message: never;
  };
  /** move away what may move, and give it nothing new */
  'host/drain': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** fail unless all that may move runs elsewhere in time */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly host: string;
      /** leave there what cannot leave its files */
      readonly partly?: boolean | undefined;
      /** end the drain when the host has started again */
      readonly untilBoot?: boolean | undefined;
      /** wait for no maintenance window, and end runs of jobs */
      readonly now?: boolean | undefined;
      readonly follow?: boolean | undefined;
    };
    readonly answer: DrainAnswer;
    readonly message: never;
  };
  /** which of these directories and devices are not on this host */
  'host/lacks': {
    readonly params: {
      readonly parts: readonly string[];
    };
    readonly answer: LackingParts;
    readonly message: never;
  };
  /** processor, memory and disk of a host in the last hour */
  'host/load': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly host?: string | undefined;
    };
    readonly answer: HostLoadAnswer;
    readonly message: never;
  };
  /** list hosts and their states */
  'host/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly HostRow[];
    readonly message: never;
  };
  /** connect to a member at its new address */
  'host/reconnect': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly host: string;
      readonly address: string;
    };
    readonly answer: ReconnectAnswer;
    readonly message: never;
  };
  /** take a dead host out of the cluster for good */
  'host/remove': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly host: string;
      /** also when it is alive */
      readonly force?: boolean | undefined;
      /** also when no majority of voters is left */
      readonly loseMajority?: boolean | undefined;
    };
    readonly answer: HostRemovedAnswer;
    readonly message: never;
  };
  /** give a host another name */
  'host/rename': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly host: string;
      readonly name: string;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** take the inventory of a host again */
  'host/rescan': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly host?: string | undefined;
    };
    readonly answer: RescanAnswer;
    readonly message: never;
  };
  /** set metadata of a host, or freeze it */
  'host/set': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly host: string;
      readonly pairs?: readonly string[] | undefined;
      /** takes no lease by itself */
      readonly frozen?: 'on' | 'off' | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** everything known about one host */
  'host/show': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly host?: string | undefined;
    };
    readonly answer: HostDetails;
    readonly message: never;
  };
  /** let a drained host take work again */
  'host/undrain': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly host: string;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** wait until a host is in a state */
  'host/wait': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly host: string;
      /** default: ready */
      readonly state?:
        | 'joining'
        | 'ready'
        | 'suspect'
        | 'dead'
        | 'draining'
        | 'drained'
        | 'left'
        | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
    };
    readonly answer: WaitedAnswer;
    readonly message: never;
  };
  /** fetch an image from its registry, so that the cluster can have it from this host */
  'image/fetch': {
    readonly params: {
      readonly image: string;
    };
    readonly answer: ImageRow;
    readonly message: never;
  };
  /** which images this host, the cluster or a registry has, before others are built */
  'image/find': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly images: readonly string[];
    };
    readonly answer: ImagesFound;
    readonly message: never;
  };
  /** fetch images and files of services, so that another host has them too */
  'image/keep': {
    readonly params: {
      readonly blobs: readonly string[];
    };
    readonly answer: {
      readonly kept: number;
    };
    readonly message: never;
  };
  /** images that the cluster holds */
  'image/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly ImageRow[];
    readonly message: never;
  };
  /** put an image of the local engine into the cluster */
  'image/push': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly image: string;
    };
    readonly answer: {
      /** Null: nothing had to change. */
      readonly hash: string | null;
      readonly changed: number;
      /** With `wait`: names of live members that have it. */
      readonly seenBy?: readonly string[];
      /** With `dryRun`: what it would do, one line each. */
      readonly plan?: readonly string[];
      readonly warnings?: readonly string[];
      /** Plan that comes of the edit, with `dryRun` the one that would; null: nothing was planned. */
      readonly planned?: PlanAnswer | null;
      /** Nothing was written; `changed` counts what would be. Absent: it was no dry run. */
      readonly dryRun?: true;
      readonly reference: string;
      /** Of a push with `dryRun` '' and a size of 0, where the image is yet to be packed. */
      readonly manifest: string;
      readonly imageId: string;
      readonly sizeBytes: number;
      /** System and processor that it is for, such as 'linux/arm64'. Absent: nobody has said. */
      readonly platform?: string;
      /** Declared by the image, as '5432/tcp'. Absent: not looked at yet. */
      readonly ports?: readonly string[];
    };
    readonly message: never;
  };
  /** remove images that no service uses from the cluster */
  'image/rm': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly images?: readonly string[] | undefined;
      /** remove all unused images */
      readonly unused?: boolean | undefined;
    };
    readonly answer: ImagesRemovedAnswer;
    readonly message: never;
  };
  /** when programs of this host have ended */
  'instance/ends': {
    readonly params: {
      readonly fromMs: number;
      readonly untilMs: number;
    };
    readonly answer: readonly MomentRow[];
    readonly message: never;
  };
  /** run a command in one instance of this host */
  'instance/exec': {
    readonly params: {
      readonly instance: string;
      readonly cmd: readonly string[];
      readonly isTty?: boolean | undefined;
      readonly environment?: Readonly<Record<string, string>> | undefined;
      readonly user?: string | undefined;
      readonly workdir?: string | undefined;
      readonly columns?: number | undefined;
      readonly rows?: number | undefined;
    };
    readonly answer: ExecAnswer;
    readonly message: OutputChunk;
  };
  /** output of one instance of this host */
  'instance/logs': {
    readonly params: {
      readonly instance: string;
      readonly follow?: boolean | undefined;
      readonly tail?: number | undefined;
      readonly sinceMs?: number | undefined;
      readonly timestamps?: boolean | undefined;
      readonly text?: boolean | undefined;
      readonly ends?: boolean | undefined;
      readonly before?: string | undefined;
      readonly after?: string | undefined;
      readonly attempt?: number | undefined;
    };
    readonly answer: Collected;
    readonly message: OutputChunk | OutputText | OutputEnd | OutputGap;
  };
  /** one line that makes a new host a member */
  'invite/create': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** role of the host; may be repeated */
      readonly roles?: readonly string[] | undefined;
      /** hosts it may admit; default 1 */
      readonly uses?: number | undefined;
      /** default 1h */
      readonly ttlMs?: number | undefined;
      /** name of the new host */
      readonly hostName?: string | undefined;
      /** curl (default), openssl (no curl there) or cloud-init (user data) */
      readonly form?: 'curl' | 'openssl' | 'cloud-init' | undefined;
      /** address of a peer */
      readonly addrs?: readonly string[] | undefined;
      /** metadata of the host, for `placement.where`; may be repeated */
      readonly meta?: Readonly<Record<string, string>> | undefined;
    };
    readonly answer: InviteAnswer;
    readonly message: never;
  };
  /** list invitations */
  'invite/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly InviteRow[];
    readonly message: never;
  };
  /** make an invitation worthless */
  'invite/revoke': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** the id or its beginning */
      readonly id: string;
    };
    readonly answer: {
      readonly id: string;
    };
    readonly message: never;
  };
  /** follow the hosts of an invitation until they are ready */
  'invite/watch': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** the id or its beginning */
      readonly id: string;
      /** give up after this long; default 1h */
      readonly timeoutMs?: number | undefined;
    };
    readonly answer: InviteWatchAnswer;
    readonly message: never;
  };
  /** the last ten runs of a job */
  'job/history': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly job: string;
    };
    readonly answer: JobHistory;
    readonly message: never;
  };
  /** list jobs with their next run and the last result */
  'job/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly JobRow[];
    readonly message: never;
  };
  /** run a job now, beside its schedule */
  'job/run': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly job: string;
      /** give up waiting after this time */
      readonly timeoutMs?: number | undefined;
    };
    readonly answer: RunRow;
    readonly message: never;
  };
  /** wait until a run of a job has ended */
  'job/wait': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly job: string;
      readonly number: number;
      readonly timeoutMs?: number | undefined;
    };
    readonly answer: RunRow;
    readonly message: never;
  };
  /** let a host's balancer carry the administrator's own configuration of haproxy too */
  'lb/adopt': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** which host; default: this one */
      readonly host?: string | undefined;
      readonly file?: string | undefined;
      /** end it */
      readonly off?: boolean | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** the configuration of haproxy on a host */
  'lb/config': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** which host; default: this one */
      readonly host?: string | undefined;
    };
    readonly answer: {
      readonly host: string;
      readonly path: string;
      readonly text: string;
    };
    readonly message: never;
  };
  /** this host's haproxy: whether it is installed, who has these ports, and the requests of a site */
  'lb/look': {
    readonly params: {
      readonly ports?: readonly number[] | undefined;
      readonly site?: string | undefined;
    };
    readonly answer: BalancerLook;
    readonly message: never;
  };
  /** the balancers, what each carries, and what is wrong there */
  'lb/show': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** only this one */
      readonly host?: string | undefined;
    };
    readonly answer: readonly BalancerRow[];
    readonly message: never;
  };
  /** ask this host's haproxy about lines of sites, or about an administrator's file */
  'lb/try': {
    readonly params: {
      readonly sites?:
        | readonly {
            readonly name: string;
            readonly include: string;
          }[]
        | undefined;
      readonly adopted?: string | undefined;
    };
    readonly answer: BalancerTrial;
    readonly message: never;
  };
  /** take a lease from a host that you declare dead */
  'lease/force-active': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string | readonly string[];
      /** who takes it; default: this host, unless another has a newer copy of its storage */
      readonly host?: string | undefined;
      readonly of?: string | undefined;
      /** second confirmation: NAME once more */
      readonly confirm?: string | undefined;
      /** also where that host has nothing of its storage */
      readonly empty?: boolean | undefined;
      readonly here?: boolean | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
    };
    readonly answer: MoveAnswer;
    readonly message: never;
  };
  /** no automatic takeover of a lease; fencing goes on */
  'lease/freeze': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly name: string | readonly string[];
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** leases and who holds them */
  'lease/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly LeaseRow[];
    readonly message: never;
  };
  /** keep what a host holds through a stop of everything */
  'lease/park': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name?: string | readonly string[] | undefined;
      /** everything of this host; default: the one it is run on */
      readonly host?: string | undefined;
      readonly here?: boolean | undefined;
    };
    readonly answer: ParkAnswer;
    readonly message: never;
  };
  /** stop what runs under a lease and give it up */
  'lease/release': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string | readonly string[];
      readonly here?: boolean | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
    };
    readonly answer: MoveAnswer;
    readonly message: never;
  };
  /** everything about one lease */
  'lease/show': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string | readonly string[];
      readonly here?: boolean | undefined;
    };
    readonly answer: LeaseDetails;
    readonly message: never;
  };
  /** let another host take over, in order */
  'lease/switch': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string | readonly string[];
      readonly here?: boolean | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly to?: string | undefined;
      readonly lost?: string | undefined;
    };
    readonly answer: MoveAnswer;
    readonly message: never;
  };
  /** automatic takeover of a lease again */
  'lease/unfreeze': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly name: string | readonly string[];
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** end the parking of what a host holds */
  'lease/unpark': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name?: string | readonly string[] | undefined;
      /** everything of this host; default: the one it is run on */
      readonly host?: string | undefined;
      readonly here?: boolean | undefined;
    };
    readonly answer: ParkAnswer;
    readonly message: never;
  };
  /** hand over all that this host holds, before it is switched off */
  'lease/yield': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** what is parked stays so */
      readonly keepParked?: boolean | undefined;
    };
    readonly answer: YieldAnswer;
    readonly message: never;
  };
  /** names and numbers of services */
  'names/show': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** ask this host; default: this one */
      readonly host?: string | undefined;
    };
    readonly answer: readonly NameRow[];
    readonly message: never;
  };
  /** make a code with which somebody becomes an operator */
  'operator/add': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
      /** viewer, operator (default) or admin; in --env, else in all environments */
      readonly right?: 'viewer' | 'operator' | 'admin' | undefined;
      /** default 1d */
      readonly ttlMs?: number | undefined;
    };
    readonly answer: OperatorCodeAnswer;
    readonly message: never;
  };
  /** become an operator with the code of `operator add`, under a passphrase of your own */
  'operator/enter': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly code: string;
      readonly passphrase?: string | undefined;
    };
    readonly answer: EnterAnswer;
    readonly message: never;
  };
  /** give an operator one more right; to have fewer, he is removed and added again */
  'operator/grant': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
      /** viewer, operator (default) or admin; in --env, else in all environments */
      readonly right?: 'viewer' | 'operator' | 'admin' | undefined;
    };
    readonly answer: OperatorRightsAnswer;
    readonly message: never;
  };
  /** unlock an operator’s key for at most 12 hours: on this host, or over HTTPS for a bearer token */
  'operator/login': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** default: the only one there is */
      readonly operator?: string | undefined;
      readonly passphrase: string;
    };
    readonly answer: LoginAnswer;
    readonly message: never;
  };
  /** who is logged in where, on all hosts */
  'operator/logins': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: LoginsAnswer;
    readonly message: never;
  };
  /** end a login: on this host, of this bearer token, or all of yours everywhere */
  'operator/logout': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** default: all */
      readonly operator?: string | undefined;
      /** end all your logins, on all hosts */
      readonly all?: boolean | undefined;
      /** end this one of `operator logins` */
      readonly login?: string | undefined;
    };
    readonly answer: LogoutAnswer | OwnLogoutAnswer;
    readonly message: never;
  };
  /** list operators, their rights, and codes that wait for one */
  'operator/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly OperatorRow[];
    readonly message: never;
  };
  /** choose another passphrase; with newKey also another key, which ends all logins */
  'operator/passwd': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly passphrase: string;
      readonly newPassphrase?: string | undefined;
      /** also a new key; admins only */
      readonly newKey?: boolean | undefined;
    };
    readonly answer: PassphraseAnswer;
    readonly message: never;
  };
  /** a bearer token for the code of a link to the web page */
  'operator/redeem': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly code: string;
    };
    readonly answer: LoginAnswer;
    readonly message: never;
  };
  /** take back what an operator had changed, where nobody has changed it since */
  'operator/revert': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      readonly name: string;
      /** only what he changed in this time; default: all */
      readonly sinceMs?: number | undefined;
      /** only with logins that were used on this host, also one that was removed */
      readonly host?: string | undefined;
      /** only with this login, as --dry-run lists it */
      readonly login?: string | undefined;
      /** only list it */
      readonly dryRun?: boolean | undefined;
    };
    readonly answer: RevertAnswer;
    readonly message: never;
  };
  /** remove an operator: his logins, codes and invitations end everywhere */
  'operator/rm': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
    };
    readonly answer: OperatorRemovedAnswer;
    readonly message: never;
  };
  /** who is logged in, and until when */
  'operator/whoami': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: WhoAnswer;
    readonly message: never;
  };
  /** hosts that are not needed, and what would give everything a place */
  'plan/advise': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: AdviceAnswer;
    readonly message: never;
  };
  /** commit exactly the plan that was shown */
  'plan/apply': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly id: string;
      /** return when all of it runs healthily, or will not */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** wait until all of it has run for so long without an end; default 5s */
      readonly watchMs?: number | undefined;
    };
    readonly answer: PlanAnswer;
    readonly message: never;
  };
  /** move instances with care, to give others a place or end an overbooking */
  'plan/make-room': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      /** refuse unless it is the plan that --dry-run has shown */
      readonly seenPlan?: string | undefined;
    };
    readonly answer: PlanAnswer;
    readonly message: never;
  };
  /** what would change, and why */
  'plan/show': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly text?: string | undefined;
      readonly fileName?: string | undefined;
      /** name under which the file's objects are kept; default: on the command line the file's path, else `file` */
      readonly source?: string | undefined;
      readonly sent?:
        | readonly {
            readonly from: string;
            readonly isExact?: boolean | undefined;
            readonly text?: string | undefined;
            readonly blob?: string | undefined;
          }[]
        | undefined;
      /** this environment's own value for one that is declared under `config` */
      readonly set?: Readonly<Record<string, string>> | undefined;
      readonly looks?:
        | Readonly<Record<string, 'always' | 'built' | 'later' | 'never' | number>>
        | undefined;
      /** delete objects of this source that are no longer in the file */
      readonly prune?: boolean | undefined;
      /** also write fields that were changed elsewhere since the last apply */
      readonly overwrite?: boolean | undefined;
      readonly firstRole?: string | undefined;
      /** where new storage begins, with what that host has under its path */
      readonly beginOn?: string | undefined;
      /** as if this host were removed; a drain moves less */
      readonly without?: string | undefined;
    };
    readonly answer: PlanAnswer;
    readonly message: never;
  };
  /** move instances to hosts that have fewer of their service */
  'plan/spread': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      /** refuse unless it is the plan that --dry-run has shown */
      readonly seenPlan?: string | undefined;
    };
    readonly answer: PlanAnswer;
    readonly message: never;
  };
  /** what a project of this name would stand on */
  'project/ground': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly project: string;
      readonly uses?: readonly string[] | undefined;
      readonly images?: readonly string[] | undefined;
      readonly checks?: readonly string[] | undefined;
    };
    readonly answer: ProjectGround;
    readonly message: never;
  };
  /** list projects with their hosts and services */
  'project/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly ProjectRow[];
    readonly message: never;
  };
  /** make all that runs of a project anew */
  'project/restart': {
    readonly params: {
      readonly project: string;
      readonly noPlan?: boolean | undefined;
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return when it is done on all hosts */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** wait until all of it has run for so long without an end; default 5s */
      readonly watchMs?: number | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** run the stopped services of a project again */
  'project/start': {
    readonly params: {
      readonly project: string;
      readonly noPlan?: boolean | undefined;
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return when it is done on all hosts */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** wait until all of it has run for so long without an end; default 5s */
      readonly watchMs?: number | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** stop all services of a project; their places are kept */
  'project/stop': {
    readonly params: {
      readonly project: string;
      readonly noPlan?: boolean | undefined;
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return when it is done on all hosts */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** wait until all of it has run for so long without an end; default 5s */
      readonly watchMs?: number | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** give roles to hosts */
  'role/add': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly roles?: readonly string[] | undefined;
      /** every role except R; may be repeated */
      readonly allBut?: readonly string[] | undefined;
      /** host; may be repeated; default: this one */
      readonly hosts?: readonly string[] | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** make a role */
  'role/create': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly role: string;
      /** hosts it needs; default 0 */
      readonly minHosts?: number | undefined;
      /** a host with it carries no other */
      readonly isDedicated?: boolean | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** delete a role that no service uses */
  'role/delete': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly role: string;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** list roles, their hosts and services */
  'role/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly RoleRow[];
    readonly message: never;
  };
  /** take roles from hosts */
  'role/rm': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly roles?: readonly string[] | undefined;
      /** every role except R; may be repeated */
      readonly allBut?: readonly string[] | undefined;
      /** host; may be repeated; default: this one */
      readonly hosts?: readonly string[] | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** one role */
  'role/show': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly role: string;
    };
    readonly answer: RoleRow;
    readonly message: never;
  };
  /** run a command in an instance */
  'service/exec': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly service: string;
      /** only on this host */
      readonly host?: string | undefined;
      /** only this instance, e.g. site-0 */
      readonly instance?: string | undefined;
      readonly cmd: readonly string[];
      readonly isTty?: boolean | undefined;
      /** environment variable, also as `--env K=V`; K alone has its value here */
      readonly environment?: Readonly<Record<string, string>> | undefined;
      /** as this user of the image: a name or a number, also USER:GROUP */
      readonly user?: string | undefined;
      /** in this directory of the container */
      readonly workdir?: string | undefined;
      readonly columns?: number | undefined;
      readonly rows?: number | undefined;
    };
    readonly answer: ExecAnswer;
    readonly message: OutputChunk;
  };
  /** processor and memory of each instance in the last hour */
  'service/load': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly service: string;
    };
    readonly answer: ServiceLoadAnswer;
    readonly message: never;
  };
  /** output of the instances of a service */
  'service/logs': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly service?: string | undefined;
      /** only on this host */
      readonly host?: string | undefined;
      /** only this instance, e.g. site-0 */
      readonly instance?: string | undefined;
      /** go on until interrupted */
      readonly follow?: boolean | undefined;
      /** only the last N lines of each */
      readonly tail?: number | undefined;
      /** not older than this */
      readonly sinceMs?: number | undefined;
      /** begin lines with their time */
      readonly timestamps?: boolean | undefined;
      readonly text?: boolean | undefined;
      /** also say when and how a program has ended */
      readonly ends?: boolean | undefined;
      /** only what was said before, such as 14:02:11 or 5m */
      readonly before?: string | undefined;
      readonly after?: string | Readonly<Record<string, string>> | undefined;
      /** one try alone: 0 is the last one, 1 the one before it */
      readonly attempt?: number | undefined;
      /** in the place of SERVICE: all services of this project together */
      readonly project?: string | undefined;
    };
    readonly answer: LogsAnswer;
    readonly message: OutputOf | OutputChunk | OutputText | OutputEnd | OutputGap;
  };
  /** list services with desired and running counts */
  'service/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly ServiceRow[];
    readonly message: never;
  };
  /** how far changes of services have come, instance by instance */
  'service/progress': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly service?: string | undefined;
    };
    readonly answer: readonly ChangeAnswer[];
    readonly message: never;
  };
  /** instances as they are */
  'service/ps': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly service?: string | undefined;
      /** only services of this project */
      readonly project?: string | undefined;
      /** only on this host */
      readonly host?: string | undefined;
      /** also those of dead hosts, as unknown */
      readonly all?: boolean | undefined;
    };
    readonly answer: readonly InstanceRow[];
    readonly message: never;
  };
  /** make all instances anew */
  'service/restart': {
    readonly params: {
      readonly service: string;
      readonly noPlan?: boolean | undefined;
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return when it is done on all hosts */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** wait until all of it has run for so long without an end; default 5s */
      readonly watchMs?: number | undefined;
      /** every host replaces its instances at once, and not one after the other */
      readonly now?: boolean | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** remove a service that a command has made */
  'service/rm': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly service: string;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** make a service what it was before its last change */
  'service/rollback': {
    readonly params: {
      readonly service?: string | undefined;
      /** edit only */
      readonly noPlan?: boolean | undefined;
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return when it is done on all hosts */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** wait until all of it has run for so long without an end; default 5s */
      readonly watchMs?: number | undefined;
      /** every host replaces its instances at once, and not one after the other */
      readonly now?: boolean | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** set how many instances there are */
  'service/scale': {
    readonly params: {
      readonly service: string;
      /** edit only */
      readonly noPlan?: boolean | undefined;
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return when it is done on all hosts */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** wait until all of it has run for so long without an end; default 5s */
      readonly watchMs?: number | undefined;
      readonly count: string | number;
      /** COUNT is per host */
      readonly perHost?: boolean | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** one service */
  'service/show': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly service: string;
    };
    readonly answer: ServiceDetails;
    readonly message: never;
  };
  /** run a stopped service again */
  'service/start': {
    readonly params: {
      readonly service: string;
      readonly noPlan?: boolean | undefined;
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return when it is done on all hosts */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** wait until all of it has run for so long without an end; default 5s */
      readonly watchMs?: number | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** stop all instances; their places are kept */
  'service/stop': {
    readonly params: {
      readonly service: string;
      readonly noPlan?: boolean | undefined;
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return when it is done on all hosts */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** wait until all of it has run for so long without an end; default 5s */
      readonly watchMs?: number | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** give a service another image or other variables */
  'service/update': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly service: string;
      /** the new image; one that only this host has is put into the cluster */
      readonly image?: string | undefined;
      /** environment variable, also as `--env K=V`; K alone takes it away */
      readonly variables?: Readonly<Record<string, string | null>> | undefined;
      /** every host replaces its instances at once, and not one after the other */
      readonly now?: boolean | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      /** return when it is done on all hosts */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** wait until all of it has run for so long without an end; default 5s */
      readonly watchMs?: number | undefined;
    };
    readonly answer: ApplyAnswer;
    readonly message: never;
  };
  /** add a site, with its service if an image is given; or change one */
  'site/add': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly site?: string | undefined;
      /** DOMAIN, DOMAIN/path, '*.DOMAIN', or :PORT for plain TCP */
      readonly domain?: string | undefined;
      /** the service that answers, or the name of the new one */
      readonly service?: string | undefined;
      /** make a new service of this image */
      readonly image?: string | undefined;
      /** on which the program listens; default: its only one */
      readonly port?: string | number | undefined;
      /** hosts that run the new service */
      readonly role?: string | undefined;
      /** path at which the new service is checked */
      readonly health?: string | undefined;
      /** instances of the new service; default: one on each host */
      readonly count?: number | undefined;
      /** variable of the new service; may be repeated */
      readonly environment?: Readonly<Record<string, string>> | undefined;
      /** hosts that carry the site; default: role lb, else those of the service */
      readonly lb?: string | undefined;
      /** acme (default), off, or an uploaded certificate */
      readonly tls?: string | undefined;
      /** redirected to the site; may be repeated; none: no longer any */
      readonly aliases?: readonly string[] | undefined;
      /** let only these in; may be repeated; none: no longer a list */
      readonly allow?: readonly string[] | undefined;
      /** send a visitor to the same host again */
      readonly sticky?: boolean | undefined;
      /** how long the service may be silent; default 60s */
      readonly requestTimeoutMs?: number | undefined;
      /** protocol of the service: http (default), https, or h2c for gRPC */
      readonly protocol?: string | undefined;
      /** require a password, see `site hash-password`; may be repeated; none: remove it */
      readonly credentials?: readonly string[] | undefined;
      /** remove the site's path from requests */
      readonly stripPrefix?: boolean | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      /** refuse unless it is the plan that --dry-run has shown */
      readonly seenPlan?: string | undefined;
      /** return before the site answers */
      readonly noWait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
    };
    readonly answer: SiteAddAnswer;
    readonly message: never;
  };
  /** hash a password for the basic authentication of a site */
  'site/hash-password': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly user: string;
      readonly password: string;
    };
    readonly answer: {
      readonly entry: string;
    };
    readonly message: never;
  };
  /** list sites with their balancers and certificates */
  'site/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly SiteRow[];
    readonly message: never;
  };
  /** remove a site; its service goes on */
  'site/rm': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly site: string;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** one site: balancers, requests, checks, certificates and DNS records */
  'site/show': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly site: string;
    };
    readonly answer: SiteDetails;
    readonly message: never;
  };
  /** say on which host a storage begins, with what that has under its path now */
  'storage/begin': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** return only when all live members have it */
      readonly wait?: boolean | undefined;
      /** give up waiting after this long; default 120s */
      readonly timeoutMs?: number | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
      readonly seenPlan?: string | undefined;
      readonly name: string;
      /** whose files count */
      readonly on: string;
      readonly here?: boolean | undefined;
    };
    readonly answer: EditAnswer;
    readonly message: never;
  };
  /** change the replication method of a storage */
  'storage/convert': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
      /** snapshots (default) or rsync */
      readonly to?: 'snapshots' | 'rsync' | undefined;
      readonly here?: boolean | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
    };
    readonly answer: ConvertAnswer;
    readonly message: never;
  };
  /** delete what was set aside beside a storage, for good */
  'storage/discard': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
      readonly aside: string;
      /** which one, where several have it */
      readonly host?: string | undefined;
      readonly here?: boolean | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
    };
    readonly answer: DiscardAnswer;
    readonly message: never;
  };
  /** what lies under a path of this host */
  'storage/look': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly path: string;
    };
    readonly answer: {
      readonly hasFiles: boolean;
      readonly full?: readonly string[];
    };
    readonly message: never;
  };
  /** storage, where it is active, and how far the copies are */
  'storage/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
    };
    readonly answer: readonly StorageRow[];
    readonly message: never;
  };
  /** go on with what was set aside; what is there now is set aside for it */
  'storage/restore': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
      readonly aside: string;
      /** which one, where several have it */
      readonly host?: string | undefined;
      readonly here?: boolean | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
    };
    readonly answer: DiscardAnswer;
    readonly message: never;
  };
  /** replace the data of a storage with a snapshot */
  'storage/rollback': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
      readonly here?: boolean | undefined;
      /** ID or label of a snapshot, or a time */
      readonly to: string;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
    };
    readonly answer: RollbackAnswer;
    readonly message: never;
  };
  /** take a snapshot of a storage, or delete one */
  'storage/snapshot': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
      readonly here?: boolean | undefined;
      readonly label?: string | undefined;
      /** delete the snapshot with this ID or label */
      readonly rm?: string | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
    };
    readonly answer: SnapshotAnswer;
    readonly message: never;
  };
  /** list the snapshots of a storage */
  'storage/snapshots': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly name: string;
      readonly here?: boolean | undefined;
      /** include snapshots kept only for replication */
      readonly all?: boolean | undefined;
    };
    readonly answer: SnapshotsAnswer;
    readonly message: never;
  };
  /** data of images that hosts keep, also of services that are gone */
  'volume/ls': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      /** only on this host */
      readonly host?: string | undefined;
    };
    readonly answer: readonly VolumeRow[];
    readonly message: never;
  };
  /** delete volumes with all that is in them */
  'volume/rm': {
    readonly params: {
      /** environment; default: that of this host */
      readonly env?: string | undefined;
      readonly names: readonly string[];
      /** only on this host */
      readonly host?: string | undefined;
      /** say what would happen and touch nothing */
      readonly dryRun?: boolean | undefined;
    };
    readonly answer: VolumesRemovedAnswer;
    readonly message: never;
  };
}
