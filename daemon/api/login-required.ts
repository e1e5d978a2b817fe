/**
 * Builds LOGIN_REQUIRED errors for HTTPS requests. The code is the same as on the unix socket, but the message explains
 * how to log in through the API.
 */
import { ClusterError } from '../errors.ts';

const login = 'POST /api/v1/operator/login';

/**
 * Builds the error for a missing or invalid token. `header` is the request's `authorization` header. `details.token`
 * tells a client whether to ask the user to log in again, and `details.env` whether this is the host that it expects.
 */
export function loginRequired(action: string, header: unknown, env?: string): ClusterError {
  const token = /^Bearer /i.test(String(header)) ? 'ended' : 'missing';
  const error = new ClusterError('LOGIN_REQUIRED', { action, token, env });
  error.message =
    token === 'missing'
      ? `${action} requires an operator login; log in with ${login}, and send the token in the header \`authorization: Bearer TOKEN\``
      : `this token is no longer valid or was issued by another host; log in again with ${login}`;
  return error;
}

/**
 * Builds the error for a request that uses the token of a wall display (a read-only status screen). Such a token grants
 * access only to the live status stream.
 */
export function displayTokenError(display: string, action: string): ClusterError {
  const error = new ClusterError('LOGIN_REQUIRED', { action, token: 'display' });
  error.message = `${action} requires an operator login, but this token is for the wall display ${display}; log in with ${login}`;
  return error;
}

/** Whether the request was rejected because its token is expired, revoked or unknown, rather than missing. */
export function isInvalidToken({ code, details }: ClusterError): boolean {
  return code === 'LOGIN_REQUIRED' && details['token'] === 'ended';
}
