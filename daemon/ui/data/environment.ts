/** The environment that this browser tab shows. Switching reloads the page, so that no data of the previous one remains. */
const place = 'trellis.environment';

/** The selected environment, or null for that of the host that serves the page. */
export const selectedEnv = sessionStorage.getItem(place);

export function selectEnv(env: string | null, address: string): void {
  if (env === null) sessionStorage.removeItem(place);
  else sessionStorage.setItem(place, env);
  location.assign(address);
}
