/** The operations that an operator who is limited to projects may call. Every edit is checked separately, on all hosts. */
import { readSiteName } from '../../crdt/addresses/site-name.ts';
import { importsDirectory } from '../../crdt/compose/imported-paths.ts';
import { hostSpecificPaths } from '../../crdt/compose/pinning.ts';
import { projectsDir } from '../../crdt/compose/project-name.ts';
import { projectOf } from '../../crdt/projects/project.ts';
import type { ProjectRule } from '../../daemon/operations/operation.ts';
import { Limits } from './limits.ts';
import type { AnswerTo, CallName, CallParams } from '../../daemon/commands/call.ts';

interface Rule<Name extends CallName> {
  readonly isStep?: true;
  /** Set if the operation commits a plan. */
  readonly plans?: true;
  check?(limits: Limits, params: CallParams<Name>): void;
  filter?(limits: Limits, answer: AnswerTo<Name>): AnswerTo<Name>;
}

const open = {};
const step = { isStep: true } as const;
const selection = {
  check: (limits: Limits, params: Parameters<Limits['selection']>[0]) => limits.selection(params),
};
const project = {
  check: (limits: Limits, params: { project: string }) => limits.project(params.project),
};
const source = {
  check: (limits: Limits, params: { source?: string | undefined }) => limits.project(params.source),
};
const job = {
  check: (limits: Limits, params: { job: string }) => limits.selection({ service: params.job }),
};
const rollout = { ...selection, plans: true } as const;

/** Requires that the objects named by these parameters are the caller's. Only the first parameter must be present. */
function named<Key extends string>(kind: string, first: Key, ...optional: Key[]) {
  const check = (
    limits: Limits,
    params: { readonly [One in Key]?: string | readonly string[] | undefined },
  ): void => {
    const names = [params[first], ...optional.map((key) => params[key] ?? [])].flat();
    for (const name of names) limits.object(kind, name as string | undefined);
  };
  return { check };
}

/** Keeps the rows in which this field names one of the caller's objects or projects. */
function rows<Key extends string>(kind: string, key: Key) {
  const filter = <Row extends Readonly<Record<Key, string>>>(
    { scope }: Limits,
    all: readonly Row[],
  ): Row[] =>
    all.filter((row) =>
      kind === 'project' ? scope.projects.includes(row[key]) : scope.owns(kind, row[key]),
    );
  return { filter };
}

function checkApply(limits: Limits, params: CallParams<'plan/show'>): void {
  limits.project(params.source);
  limits.require(params.text !== undefined && params.without === undefined, 'see the whole plan');
  limits.require(Object.keys(params.set ?? {}).length === 0, 'set configuration values');
  limits.require(
    params.firstRole === undefined,
    'create the first role, which `trellis role add main --host HOST` does',
  );
  limits.uploads((params.sent ?? []).flatMap(({ blob }) => blob ?? []));
  for (const name of Object.keys(params.secrets ?? {})) limits.object('secret', name);
}

const ofDeployment: { readonly [Name in CallName]?: Rule<Name> } = {
  'desired/apply': { check: checkApply, plans: true },
  'desired/diff': { check: checkApply },
  'plan/show': { check: checkApply },
  'desired/export': source,
  'file/salt': source,
  'file/put': open,
  'project/ground': {
    check: (limits, params) => {
      limits.project(params.project);
      const own = projectOf(limits.node.envView(), params.project).services;
      for (const path of params.uses ?? [])
        limits.require(own.flatMap(hostSpecificPaths).includes(path), `use host path ${path}`);
    },
    filter: (limits, { others: _others, othersElsewhere: _elsewhere, volumes, ...ground }) => ({
      ...ground,
      resources: rows('project', 'project').filter(limits, ground.resources ?? []),
      ...(volumes && {
        volumes: volumes.filter((one) => limits.scope.projects.includes(one.project ?? '')),
      }),
    }),
  },
  'host/lacks': step,
  'storage/look': {
    ...step,
    check: (limits, { path }) => {
      const isOwn = (name: string): boolean =>
        ['', '/volumes', `/${importsDirectory}`].some(
          (end) => path === `${projectsDir}/${name}${end}`,
        );
      limits.require(limits.scope.projects.some(isOwn), `use host path ${path}`);
    },
  },
  'image/find': {
    // An image's ID is enough to run it.
    filter: ({ scope, node }, answer) => {
      const used = scope.projects
        .flatMap((name) => projectOf(node.envView(), name).services)
        .map(({ image, imageVersion = image }) => imageVersion);
      const found = answer.found.map((one) => {
        const { image, at, volumes } = one;
        const projects = Object.entries(one.projects ?? {}).filter(([name]) =>
          scope.projects.includes(name),
        );
        if (scope.ownsImage(image))
          return { ...one, ...(one.projects && { projects: Object.fromEntries(projects) }) };
        return { image, at, ...(volumes && used.includes(image) && { volumes }) };
      });
      return { ...answer, found };
    },
  },
  'image/ls': {
    filter: ({ scope }, all) =>
      all.flatMap(({ projects: users = [], ...one }) => {
        const projects = users.filter((name) => scope.projects.includes(name));
        const isOthers = projects.length === 0 && users.length > 0;
        return scope.ownsImage(one.reference) && !isOthers ? { ...one, projects } : [];
      }),
  },
  'image/push': { check: (limits, { image }) => limits.image(image), plans: true },
  'image/store': open,
  'image/fetch': step,
  'image/keep': step,
  'image/outdated': rows('project', 'project'),
  'image/update': { ...project, plans: true },
  'git/ls': rows('project', 'project'),
  'git/sync': project,
  'git/pause': project,
  'git/resume': project,
  'git/finish': { ...project, plans: true },
  'project/deployments': project,
  'project/deployment-log': project,
  'project/log-part': { ...project, ...step },
  'project/log-build': project,
  'project/reserve-host': { ...project, ...step },
  'project/confirm-deployment': project,
  'project/finish-deployment': { ...project, plans: true },
  'storage/measure': { ...named('storage', 'name'), ...step },
  // These two leave out the edits of other projects themselves.
  'history/ls': open,
  'history/undo': { plans: true },
  'site/ls': rows('site', 'name'),
  'site/show': {
    filter: (limits, site) => {
      limits.object('site', site.name);
      return site;
    },
  },
  'site/add': {
    check: (limits, { service, domain, site }) => {
      const read = readSiteName(domain ?? site ?? '');
      const existing = 'name' in read ? limits.node.envView().sites.get(read.name) : undefined;
      const target = service ?? existing?.service;
      limits.require(target !== undefined, 'add a site without a service', 'pass `--service NAME`');
      limits.selection({ service: target });
    },
    plans: true,
  },
  'site/rm': { plans: true },
  'site/hash-password': open,
  'lb/look': step,
};

const ofServices: typeof ofDeployment = {
  'project/ls': rows('project', 'name'),
  // The stream leaves out other projects itself.
  'cluster/live': {
    check: (limits, { host }) => limits.require(host === undefined, 'watch a host'),
  },
  'project/show': project,
  'project/variables': source,
  'project/set-variables': { ...source, plans: true },
  'project/grants': rows('project', 'project'),
  'project/owners': {
    filter: ({ scope }, all) => all.filter(({ owner }) => scope.projects.includes(owner ?? '')),
  },
  'project/isolate': {
    check: (limits, params) => limits.project(params.project),
    plans: true,
  },
  'project/preview-isolation': step,
  'project/start': rollout,
  'project/stop': rollout,
  'project/restart': rollout,
  'project/versions': selection,
  'project/rollback': rollout,
  'service/ls': rows('service', 'name'),
  'service/ps': {
    ...rows('service', 'service'),
    check: (limits, params) =>
      (params.service ?? params.project) !== undefined && limits.selection(params),
  },
  'service/progress': rows('service', 'service'),
  'service/show': selection,
  'service/start': rollout,
  'service/stop': rollout,
  'service/restart': rollout,
  'service/scale': rollout,
  'service/update': rollout,
  'service/rm': rollout,
  'service/rollback': { plans: true },
  'service/load': selection,
  'service/logs': selection,
  'service/exec': selection,
  'instance/logs': selection,
  'instance/exec': selection,
  'instance/ends': step,
  'log/search': {
    check: (limits, { service, project: name, boots }) => {
      limits.require(boots !== true, 'read the logs of hosts');
      limits.selection({ service, project: name });
    },
  },
  'log/read': {
    ...step,
    check: (limits, { request }) => {
      if (request.kind !== 'lines') return;
      const { series, services = [] } = request.filter;
      limits.require(series.join() === 'service' && services.length > 0, 'read the logs of hosts');
      for (const name of services) limits.object('service', name);
    },
  },
  'job/ls': rows('service', 'name'),
  'job/history': job,
  'job/wait': job,
  'job/run': { ...job, plans: true },
};

const ofData: typeof ofDeployment = {
  'secret/ls': rows('secret', 'name'),
  'secret/put': { ...named('secret', 'name'), plans: true },
  'secret/rollback': { ...named('secret', 'name'), plans: true },
  'secret/renew': { ...named('secret', 'names'), plans: true },
  'secret/rm': { ...named('secret', 'names'), plans: true },
  'secret/import': {
    check: (limits, { secrets }) =>
      Object.keys(secrets).map((name) => limits.object('secret', name)),
    plans: true,
  },
  'secret/store': step,
  'secret/compare': {
    ...step,
    check: (limits, { secrets }) => secrets.map(({ name }) => limits.object('secret', name)),
  },
  'storage/ls': rows('storage', 'name'),
  'storage/snapshots': named('storage', 'name'),
  'storage/snapshot': named('storage', 'name'),
  'storage/rollback': named('storage', 'name'),
  'storage/copy': named('storage', 'name'),
  'storage/restore': named('storage', 'name'),
  'storage/discard': named('storage', 'name'),
  'storage/begin': { ...named('storage', 'name'), ...step },
  'volume/ls': rows('service', 'service'),
  'repository/ls': {
    filter: (limits, all) =>
      all.map((one) => ({
        ...one,
        url: '',
        hosts: [],
        source: '',
        check: { ...one.check, error: null },
        storage: rows('storage', 'name').filter(limits, one.storage),
      })),
  },
  'project/fork': project,
  'project/forks': {
    filter: ({ scope }, all) => all.filter((one) => scope.projects.includes(one.project)),
  },
  'project/rehearse': project,
  'project/fork-settings': rows('project', 'project'),
  // These two check the project themselves, because the token of previews is limited to another name.
  'project/start-fork': step,
  'project/remove-fork': open,
  'backup/verify': project,
  'backup/run': named('storage', 'storage'),
  'backup/resume': named('storage', 'storage'),
  'backup/restore': named('storage', 'name', 'as'),
  'backup/download': { ...named('storage', 'name'), ...step },
  'backup/ls': {
    filter: ({ scope }, list) => ({
      ...list,
      ...(list.verifications && {
        verifications: list.verifications.filter((one) => scope.projects.includes(one.project)),
      }),
      backups: list.backups.filter((one) => scope.owns('storage', one.storage ?? '')),
    }),
  },
};

const ofOwnLogin: typeof ofDeployment = {
  'cluster/info': open,
  'operator/passwd': open,
  'totp/status': {
    filter: ({ operator }, status) => ({
      ...status,
      operators: status.operators.filter(({ name }) => name === operator),
    }),
  },
  'totp/prepare': open,
  'totp/enable': open,
  'totp/disable': open,
};

interface AnyRule extends Pick<Rule<CallName>, 'isStep' | 'plans'> {
  check?(limits: Limits, params: unknown): void;
  filter?(limits: Limits, answer: unknown): unknown;
}

function projectRuleOf(rule: AnyRule): ProjectRule {
  return {
    isStep: rule.isStep === true,
    confine: async (context, params, run) => {
      const limits = new Limits(context);
      rule.check?.(limits, params);
      if (rule.plans) await limits.noOtherChanges();
      const answer = await run();
      return rule.filter === undefined ? answer : rule.filter(limits, answer);
    },
  };
}

export const projectRules: Readonly<Record<string, ProjectRule>> = Object.fromEntries(
  Object.entries({ ...ofDeployment, ...ofServices, ...ofData, ...ofOwnLogin }).map(
    ([name, rule]) => [name, projectRuleOf(rule as AnyRule)],
  ),
);
