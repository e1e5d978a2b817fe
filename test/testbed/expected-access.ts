/**
 * Who may use each command and route over HTTPS. The list is kept apart from the definitions on purpose: a new command,
 * or a change of a permission, fails `e2e/permissions.ci.test.ts` until it is entered here.
 */
export type Needed =
  | 'anyone'
  | 'login'
  | 'viewer'
  | 'operator'
  | 'admin'
  | 'clusterAdmin'
  | 'nobody'
  | 'secret';

const commands: Readonly<Partial<Record<Needed, string>>> = {
  anyone: `
    link/identify link/read machine/report operator/enter operator/login operator/redeem
    oidc/offer oidc/start oidc/finish`,
  login: 'operator/logout operator/whoami',
  viewer: `
    account/ls account/target address/ls alert/ls audit/ls audit/seen backup/copies backup/ls capacity/show
    cert/ls change/ls change/show channel/ls check/ls cluster/doctor cluster/findings cluster/info cluster/live
    cluster/map cluster/moment cluster/promote cluster/status config/get config/ls conflicts/ls desired/diff
    desired/export display/ls env/diff env/ls env/show events/ls file/ls file/show firewall/show history/ls
    host/load host/ls host/show host/sole-copies host/wait hw/ls hw/show image/ls instance/ends instance/logs
    invite/ls invite/watch job/history job/ls job/wait lb/look lb/show lease/ls lease/show link/ls log/read
    log/search names/show network/routes network/show operator/logins operator/ls operator/passwd
    project/show project/variables project/versions project/preview-isolation
    plan/advise plan/show pool/ls project/ground project/ls repository/ls role/ls role/show
    secret/ls secret/vault server/ls service/load service/logs service/ls service/progress service/ps service/show
    site/dns site/ls site/show storage/ls storage/quarantined storage/snapshots system/diff system/ls system/show
    totp/disable totp/enable totp/prepare totp/status upgrade/status volume/ls
    project/forks project/fork-settings
    project/deployments storage/measure git/ls image/outdated project/grants token/ls project/adoptable project/host-dirs
    project/owners oidc/show project/templates project/template-of`,
  operator: `
    address/rm alert/ack backup/check backup/cluster backup/download backup/restore backup/resume backup/run
    backup/write cert/put cert/renew cert/rm cert/store change/publish change/revert change/rm channel/test
    check/probe check/run cluster/leave config/set config/unset conflicts/pick desired/apply display/add
    display/rm env/set file/put file/rm file/salt file/set firewall/allow firewall/keep firewall/strike
    history/undo host/accept-paths host/ack host/depart host/drain host/lacks host/reconnect host/remove host/rename host/rescan
    host/set host/undrain image/fetch image/find image/keep image/push image/rm image/store image/tag
    instance/exec invite/create invite/revoke job/run lb/adopt lb/config lb/try lease/freeze lease/park
    lease/release lease/switch lease/unfreeze lease/unpark lease/yield mirror/check operator/revert package/import
    plan/apply plan/approve plan/make-room plan/spread plan/withdraw pool/accept pool/accept-copy pool/delete-copy
    pool/discard pool/reserve project/restart project/rollback project/start project/stop repository/test-password role/add
    role/create role/delete role/rm role/start role/stop secret/compare secret/import secret/put secret/renew
    secret/rm secret/rollback secret/store service/exec service/move service/restart service/rm service/rollback
    service/scale service/split service/start service/stop service/update site/add site/hash-password site/rm
    project/isolate project/set-variables project/deployment-log project/log-part project/log-build project/confirm-deployment
    project/reserve-host
    project/finish-deployment project/fork project/rehearse project/start-fork project/remove-fork backup/verify
    storage/begin storage/cat storage/clone storage/convert storage/copy storage/discard storage/files storage/grow
    storage/look storage/move storage/repair storage/restore storage/rm storage/rollback storage/snapshot
    storage/verify upgrade/approve volume/rm git/finish git/pause git/resume git/sync image/update`,
  admin: `
    account/add account/rm account/sessions account/set address/set capacity/authorize capacity/quote channel/add
    channel/rm check/accept check/diff env/force-voters hw/clone hw/close hw/forget hw/install hw/open hw/probe
    hw/reboot hw/release hw/rescue lease/force-active pool/add pool/prepare pool/rm repository/add
    repository/add-key repository/identify repository/init repository/rm system/build system/cancel system/rm system/update task/kill
    task/log task/ls task/read task/report task/run task/start task/stop upgrade/cancel upgrade/rollback
    site/take-over upgrade/start project/grant project/revoke project/adopt project/import-dir project/copy-dir
    project/catalog`,
  clusterAdmin: `
    git/previews git/inspect
    env/chain env/create env/rm link/add link/allow link/rm operator/add operator/grant operator/rm totp/require
    totp/reset git/add git/rm git/webhook image/auto-update token/create token/rm oidc/set oidc/map oidc/unmap oidc/off`,
  nobody: `
    backup/create cluster/init cluster/join cluster/prepare-image host/reid host/static-ip link/forward
    lock/prepare operator/link operator/recover project/eject`,
};

export const commandAccess: ReadonlyMap<string, Needed> = new Map(
  Object.entries(commands).flatMap(([needed, names]) =>
    names
      .trim()
      .split(/\s+/)
      .map((name) => [name, needed as Needed] as const),
  ),
);

/** What an operator who is limited to projects may call for them. */
export const limitedCommands = `
  backup/verify project/fork project/forks project/fork-settings project/rehearse project/remove-fork
  backup/ls backup/restore backup/resume backup/run cluster/info desired/apply desired/diff desired/export file/put
  file/salt git/finish git/ls git/pause git/resume git/sync history/ls history/undo image/find image/ls image/outdated
  image/push image/store image/update instance/exec instance/logs job/history job/ls job/run job/wait log/search
  cluster/live project/show project/variables project/set-variables repository/ls site/show totp/status volume/ls
  project/deployments project/deployment-log project/confirm-deployment project/log-build project/finish-deployment
  storage/copy project/rollback project/versions operator/passwd plan/show project/grants project/owners project/ground project/ls project/restart
  project/isolate project/start project/stop secret/import secret/ls secret/put secret/renew secret/rm secret/rollback service/exec
  service/load service/logs service/ls service/progress service/ps service/restart service/rm service/rollback service/scale
  service/show service/start service/stop service/update site/add site/hash-password site/ls site/rm storage/discard
  storage/ls storage/restore storage/rollback storage/snapshot storage/snapshots totp/disable totp/enable totp/prepare`
  .trim()
  .split(/\s+/);

/** The routes that need a login and nothing else only pass on commands. */
export const routeAccess: Readonly<Record<string, Needed>> = {
  'GET /': 'anyone',
  'GET /ui': 'anyone',
  'GET /ui/*': 'anyone',
  'GET /healthz': 'anyone',
  'GET /openapi.json': 'anyone',
  'GET /join': 'anyone',
  'GET /join/script': 'anyone',
  'GET /bundle/*': 'anyone',
  'POST /api/v1/join': 'anyone',
  'POST /api/v1/join/check': 'anyone',
  'POST /api/v1/join/introduce': 'anyone',
  'GET /metrics': 'viewer',
  'GET /api/v1/events': 'viewer',
  'POST /api/v1/:group/:command': 'login',
  'POST /api/v1/calls': 'login',
  'POST /api/v1/calls/:number/input': 'login',
};

/** The paths that plugins serve themselves. */
export const mountAccess: Readonly<Record<string, Needed>> = {
  'POST /git/shop': 'secret',
  'GET /peers': 'anyone',
  'POST /netboot': 'anyone',
  'GET /v2/': 'viewer',
  'POST /v2/app/blobs/uploads/': 'operator',
};
