/** Maps field names from Compose, Kubernetes and other formats to their Trellis equivalents, for use in error hints. */

export const serviceNames: Readonly<Record<string, string>> = {
  args: 'command',
  cmd: 'command',
  constraints: 'placement.where',
  container_name: 'hostname',
  cpu: 'resources.cpu',
  cpus: 'resources.cpu',
  deploy: 'count',
  env_file: 'env',
  environment: 'env',
  healthcheck: 'health',
  healthCheck: 'health',
  instances: 'count',
  links: 'dependsOn',
  mem_limit: 'resources.memory',
  memory: 'resources.memory',
  pids_limit: 'pidsMax',
  replicas: 'count',
  scale: 'count',
  stdin_open: 'stdin',
  stop_grace_period: 'stopGrace',
  volumes: 'follows` with the name of a storage, and `mounts',
};

export const portNames: Readonly<Record<string, string>> = {
  containerPort: 'container',
  hostPort: 'host',
  port: 'container',
  published: 'host',
  target: 'container',
  targetPort: 'container',
};

export const topNames: Readonly<Record<string, string>> = {
  version: 'apiVersion',
  volumes: 'storage',
};
