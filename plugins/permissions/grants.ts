/** Implements `project grant` and `project revoke`. */
import { readSiteName } from '../../crdt/addresses/site-name.ts';
import { networkName } from '../../crdt/compose/top-networks.ts';
import { imageNameError } from '../../crdt/containers/image-name.ts';
import type { LeafSource } from '../../crdt/document/leaf-source.ts';
import type { LeafPut } from '../../crdt/document/leaves.ts';
import { labelPattern } from '../../crdt/file/field-reader.ts';
import { secretNameError } from '../../crdt/files/secrets.ts';
import { firstOf } from '../../crdt/listed.ts';
import { domainOf, Owners } from '../../crdt/privileges/owners.ts';
import {
  grantKinds,
  grantPointer,
  referencesIn,
  repositoryOf,
  type GrantKind,
} from '../../crdt/privileges/project-claims.ts';
import { ProjectScope } from '../../crdt/privileges/project-scope.ts';
import { invalid, refuse } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import type commands from './commands.ts';
import { envDoc } from '../../daemon/node-api.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';
import { editAndPlan } from '../../daemon/operations/planning/planning.ts';
import type { ParamsOf } from '../../daemon/operations/handle.ts';

interface Grant {
  readonly kind: GrantKind;
  readonly name: string;
}

/** Each returns the form in which an edit names the thing, or null if the text is invalid. */
const parsers: Readonly<Record<GrantKind, (text: string) => string | null>> = {
  domain: (text) => {
    const read = readSiteName(text);
    return 'name' in read && !read.name.startsWith(':') ? read.name : null;
  },
  port: (text) => (/^[1-9]\d*$/.test(text) && Number(text) < 65_536 ? text : null),
  network: (text) => (/^[\w./-]+$/.test(text) ? networkName('', '', text) : null),
  image: (text) => (imageNameError(text) === null ? repositoryOf(text) : null),
  secret: (text) => (secretNameError(text) === null ? text : null),
  service: (text) => (labelPattern.test(text) ? text : null),
};

export async function changeGrants(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['project grant']>,
  verb: 'grant' | 'revoke',
): Promise<EditAnswer> {
  const { project } = given;
  const grants = grantKinds.flatMap((kind) =>
    given[kind].flatMap((one) => one.split(',')).map((text) => parseGrant(kind, text)),
  );
  if (grants.length === 0)
    throw invalid('specify --domain, --port, --network, --image, --secret or --service');
  const node = nodeOf(context, given);
  const document = node.reader(envDoc(node));
  const owners = new Owners(document, [project]);
  if (verb === 'grant') refuseWebUiDomain(owners, grants);
  const warnings = grants.flatMap((grant) =>
    verb === 'grant'
      ? otherOwnerWarnings(owners, project, grant)
      : remainingUseWarnings(document, owners, project, grant),
  );
  const puts = grants.map(({ kind, name }): LeafPut => ({
    object: 'settings',
    pointer: grantPointer(project, kind, name),
    value: verb === 'grant' || null,
  }));
  const names = firstOf(grants.map(({ kind, name }) => `${kind} ${name}`));
  const message = `project ${project}: ${verb} ${names}`.slice(0, 400);
  const answer = await editAndPlan(context, { ...given, noPlan: true }, { message, puts });
  return { ...answer, warnings };
}

function parseGrant(kind: GrantKind, text: string): Grant {
  const name = parsers[kind](text.trim());
  if (name === null) throw invalid(`${JSON.stringify(text)} is not a valid ${kind}`);
  return { kind, name };
}

function refuseWebUiDomain(owners: Owners, grants: readonly Grant[]): void {
  for (const { kind, name } of grants)
    if (kind === 'domain' && owners.hasWebUi(domainOf(name)))
      refuse(
        `the web UI has the domain ${domainOf(name)}, and another site on it could read its logins`,
        'grant another domain',
      );
}

function otherOwnerWarnings(owners: Owners, project: string, grant: Grant): readonly string[] {
  if (grant.kind !== 'domain') return [];
  const domain = domainOf(grant.name);
  const others = owners
    .of('domain')
    .flatMap(({ name, owner }) =>
      domainOf(name) === domain && owner !== project ? (owner ?? []) : [],
    );
  return [...new Set(others)].map(
    (owner) =>
      `${domain} belongs to project ${owner}; a site of ${project} on it shares that project's cookies and scripts`,
  );
}

/** An object keeps what it already uses, so revoking a grant stops nothing. */
function remainingUseWarnings(
  document: LeafSource,
  owners: Owners,
  project: string,
  grant: Grant,
): readonly string[] {
  const scope = new ProjectScope([project], document, { owners });
  const command = scope.grantCommand(project, [
    grant.kind === 'service' ? 'dependency' : grant.kind,
    grant.name,
  ]);
  if (command === null) return [];
  return owners.objects
    .filter(({ kind, name, isDeleted }) => !isDeleted && scope.owns(kind, name))
    .filter(({ id }) =>
      referencesIn(document.leaves(id)).some((one) => scope.grantCommand(project, one) === command),
    )
    .map(
      ({ kind, name }) =>
        `${kind} ${name} keeps using ${grant.kind} ${grant.name} until you change or remove it`,
    );
}
