/** Suggested alternatives for Compose features that Trellis does not support. */

/** The suggestion for each unsupported service field. For unlisted fields, the suggestion is to remove them. */
export const fieldAlternatives: Readonly<Record<string, string>> = {
  cgroup_parent: 'use `cpus` and `mem_limit`',
  external_links:
    "join the other project's network by declaring it `external` under `networks`, or use the name listed by `trellis names show`",
  models: 'run the model as a separate service and set its address in `environment`',
  post_start: 'move it into the command, or into a separate service with `depends_on`',
  pre_stop: 'have the process do this when it receives its `stop_signal`',
  provider: 'run the provider as a separate service, or set its address in `environment`',
  volumes_from: 'copy the `volumes` of that service into this one',
};
