/** Creates an error as dockerode reports it. */
export function engineError(statusCode: number, message: string): Error {
  return Object.assign(new Error(message), { statusCode, json: { message } });
}
