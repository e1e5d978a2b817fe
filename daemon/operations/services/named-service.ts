/**
 * Looks up services by their name or project. A Compose service can also be found by the short name from its file, if
 * that is unambiguous.
 */
import { clusterName } from '../../../crdt/compose/project-name.ts';
import type { Service } from '../../../crdt/objects.ts';
import { nearest } from '../../../crdt/file/file-tree.ts';
import { firstOf } from '../../../crdt/listed.ts';
import { projectOf, type Project } from '../../../crdt/projects/project.ts';
import { ClusterError, messageParts, refuse } from '../../base/errors.ts';
import type { NodeApi } from '../../node-api.ts';
import { notFound } from '../../base/only-match.ts';

const namedMax = 5;

/** Returns the named service. Throws NOT_FOUND if there is none, and CONFLICT if several projects use the name. */
export function findService(node: NodeApi, name: string): Service {
  const { services } = node.envView();
  const service = services.get(name);
  if (service !== undefined) return service;
  const all = [...services.values()];
  const [only, ...others] = all.filter((one) => isCalled(node, one, name));
  if (only === undefined) throw unknownService(name, all, projectOf(node.envView(), name));
  if (others.length === 0) return only;
  const names = [only, ...others].map((one) => one.name);
  refuse(
    `several projects have a service named ${name}: ${firstOf(names, namedMax)}`,
    'use one of these full names',
  );
}

/**
 * Resolves a short service name. An unknown name is returned unchanged, because a deleted service may still have
 * instances.
 */
export function serviceNamed(node: NodeApi, name: string): string {
  const { services } = node.envView();
  if (services.has(name)) return name;
  const isKnown = [...services.values()].some((one) => isCalled(node, one, name));
  return isKnown ? findService(node, name).name : name;
}

function isCalled(node: NodeApi, service: Service, name: string): boolean {
  // A Compose project has a storage of its own name, even if all of its services are spread across hosts.
  if (!node.envView().storage.has(service.source)) return false;
  // Check the project-prefixed name first, because a service with host networking has no network aliases.
  if (clusterName(service.source, name) === service.name) return true;
  return Object.values(service.networks ?? {}).some((names) => names.includes(name));
}

function unknownService(name: string, all: readonly Service[], project: Project): ClusterError {
  const error = notFound('service', name);
  const own = project.services.map((one) => one.name);
  const called = all.flatMap((one) => [one.name, ...Object.values(one.networks ?? {}).flat()]);
  const near = nearest(name, called);
  const [, next = ''] = messageParts(error);
  if (own.length > 0)
    error.message = `${name} is a project with the services ${firstOf(own, namedMax)}; specify one of them, or use \`trellis project\` for all of them`;
  else if (near !== null)
    error.message = `no service named ${name} (did you mean ${near}?); ${next}`;
  return error;
}

export function serviceName(node: NodeApi, service: string): string {
  return `${service}.${node.env}.internal`;
}
