/** An image with Debian's MariaDB 10.11 that can be used like the public `mariadb:10.11`. */
import type { DebianImage } from './debian-image.ts';

const setup = String.raw`
rm -rf /var/lib/mysql /usr/bin/aria_* /usr/bin/myisam* /usr/bin/mariadb-binlog /usr/bin/mariadb-slap
install -d -o mysql -g mysql /var/lib/mysql
printf '[mariadbd]\nbind-address = *\nskip-name-resolve\n' >/etc/mysql/mariadb.conf.d/90-container.cnf`;

const entrypoint = `#!/bin/sh
set -e
case $1 in -*) set -- mariadbd "$@" ;; esac
[ "$1" = mariadbd ] || exec "$@"
if [ "$(id -u)" = 0 ]; then
  install -d -o mysql /run/mysqld
  find /var/lib/mysql ! -user mysql -exec chown mysql: {} +
  exec setpriv --reuid mysql --regid mysql --init-groups "$0" "$@"
fi
if [ ! -d /var/lib/mysql/mysql ]; then
  [ -n "$MARIADB_ROOT_PASSWORD" ] || { echo 'The database is not initialized. Set MARIADB_ROOT_PASSWORD.' >&2; exit 1; }
  mariadb-install-db --skip-test-db --skip-name-resolve --auth-root-authentication-method=normal
  mariadbd --bootstrap <<SQL
FLUSH PRIVILEGES;
ALTER USER root@localhost IDENTIFIED BY '$MARIADB_ROOT_PASSWORD';
GRANT ALL ON *.* TO root@'%' IDENTIFIED BY '$MARIADB_ROOT_PASSWORD' WITH GRANT OPTION;
CREATE DATABASE $MARIADB_DATABASE;
GRANT ALL ON $MARIADB_DATABASE.* TO '$MARIADB_USER'@'%' IDENTIFIED BY '$MARIADB_PASSWORD';
SQL
fi
exec "$@"
`;

export const mariadbImage: DebianImage = {
  name: 'mariadb',
  packages: ['mariadb-server'],
  setup,
  entrypoint,
  changes: ['VOLUME /var/lib/mysql', 'EXPOSE 3306', 'CMD ["mariadbd"]'],
};
