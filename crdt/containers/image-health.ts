/** Detects health checks that are defined in images. */

/** Whether a Docker health check test is active. `NONE` disables the check inherited from the base image. */
export function isHealthCheck(test: readonly string[] | null | undefined): boolean {
  return !['', 'NONE'].includes(test?.[0] ?? '');
}

export function hasHealthCheck(config: string): boolean {
  const { config: parsed } = JSON.parse(config) as {
    config?: { Healthcheck?: { Test?: readonly string[] | null } | null } | null;
  };
  return isHealthCheck(parsed?.Healthcheck?.Test);
}
