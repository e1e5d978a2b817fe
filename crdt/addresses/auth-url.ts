/** The URL of a site's forward authentication. It is written to the haproxy configuration, so its characters are limited. */

export interface AuthUrl {
  readonly service: string;
  readonly port: string;
  /** Includes the query. */
  readonly path: string;
}

export function parseAuthUrl(text = ''): AuthUrl | null {
  const pattern = /^http:\/\/([\w.-]{1,100})(?::(\d{1,5}))?(\/[\w./~?=&%:,+@-]{0,400})?$/;
  const [, service, port = '80', path = '/'] = pattern.exec(text) ?? [];
  return service === undefined ? null : { service, port, path };
}
