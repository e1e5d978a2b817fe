/** Suggested alternatives for Compose features that Trellis does not support. */

/** The suggestion for each unsupported service field. For unlisted fields, the suggestion is to remove them. */
export const insteadOf: Readonly<Record<string, string>> = {
  cgroup_parent: 'use `cpus` and `mem_limit`',
  external_links:
    'join the network of the other project, as `external` under `networks`, or use its name of `trellis names show`',
  models: 'run the model as a service of its own, and name its address in `environment`',
  post_start: 'put it into the command, or into a service of its own with `depends_on`',
  pre_stop: 'let the program do it when it gets its `stop_signal`',
  provider: 'run the program as a service of its own, or name its address in `environment`',
  volumes_from: 'write the `volumes` of that service here as well',
};
