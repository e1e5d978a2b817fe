/**
 * Error messages from the file parsers mention CLI flags. This table maps those flags to the matching controls in the
 * web UI.
 */
const fields: readonly (readonly [RegExp, string])[] = [
  [/`?--project(?: [A-Za-z0-9-]+)?`?/g, '“Project”'],
  [/`?--role(?: ROLE)?`?/g, '“Role”'],
  [/`?--(?:init|begin)-on(?: [A-Za-z0-9-]+)?`?/g, '“Initial host”'],
  [/`?--empty`?/g, '“Start empty”'],
  [/`?--secret\b(?: NAME)?`?/g, '“Store as secrets”'],
  [/`--plain [^`]+`|--plain/g, '“Keep readable”'],
  [/`?--keep-secrets`?/g, '“Keep stored secrets”'],
  [/`?--branch`?/g, '“Branch”'],
  [/`?--path`?/g, '“Compose file”'],
  [/`?--credentials-file`?/g, '“Credentials”'],
  [/`?--privileged`?/g, '“Allow access to the host”'],
  [/`?--overwrite`?/g, '“Overwrite changes”'],
  [/`?--prune`?/g, '“Remove missing objects”'],
];

export function replaceCliFlags(text: string): string {
  return fields.reduce((words, [flag, field]) => words.replaceAll(flag, field), text);
}

/** Returns the label of the form field that an error message asks the user to set, or null if there is none. */
export function fieldAsked(text: string): string | null {
  const flag = /--(?:project|role|(?:init|begin)-on)/.exec(text)?.[0];
  return flag === undefined ? null : replaceCliFlags(flag).slice(1, -1);
}
