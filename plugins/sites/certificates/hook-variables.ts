/** Parses the secret whose KEY=value lines the DNS hook gets as environment variables. No side effects. */

/**
 * The hook runs as root, and any operator can change a secret. Too many variables make a program load code (PATH,
 * LD_PRELOAD, BASH_ENV, PYTHONPATH, AWS_CONFIG_FILE, …) to list them all, so only the names of credentials are allowed.
 */
const allowedName =
  /^(DNS_\w+|TOKEN|[a-z]\w*(_|API)(TOKEN|KEY|SECRET|PASSWORD|ID|USER|USERNAME|EMAIL|ZONE|REGION))$/i;

/** Returns the variables, or the reason why the text is invalid. The reason quotes nothing from the text. */
export function parseHookVariables(
  text: string,
): { readonly variables: Readonly<Record<string, string>> } | { readonly fault: string } {
  const variables: Record<string, string> = {};
  for (const [index, line] of text.split('\n').entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    const [, name, value] = /^(?:export +)?(\w+)=([^\0]*)$/.exec(line.trim()) ?? [];
    if (name === undefined || value === undefined)
      return { fault: `line ${index + 1} is not in the form KEY=value` };
    if (!allowedName.test(name))
      return {
        fault: `line ${index + 1} sets a variable that the DNS hook may not get: the name must start with DNS_ or end in _TOKEN, _KEY, _SECRET, _PASSWORD, _ID, _USER, _USERNAME, _EMAIL, _ZONE or _REGION`,
      };
    variables[name] = value.replace(/^(["'])(.*)\1$/, '$2');
  }
  return Object.keys(variables).length > 0 ? { variables } : { fault: 'it has no KEY=value line' };
}
