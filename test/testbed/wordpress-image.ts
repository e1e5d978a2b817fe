/**
 * An image with Debian's WordPress and Apache that can be used like the public `wordpress` image. It populates
 * /var/www/html on first start.
 */
import type { DebianImage } from './debian-image.ts';

const setup = String.raw`
rm /usr/share/wordpress/.htaccess /usr/share/wordpress/wp-config.php /var/www/html/index.html
cp -rL /usr/share/wordpress /usr/src/wordpress
rm -r /usr/share/wordpress /usr/bin/mariadb* /usr/bin/mysql*
cat >/usr/src/wordpress/wp-config.php <<'PHP'
<?php
foreach (['DB_HOST', 'DB_NAME', 'DB_USER', 'DB_PASSWORD'] as $name) define($name, getenv("WORDPRESS_$name"));
define('DB_CHARSET', 'utf8mb4');
$table_prefix = 'wp_';
eval(getenv('WORDPRESS_CONFIG_EXTRA') ?: '');
require_once ABSPATH . 'wp-settings.php';
PHP
chown -R www-data: /usr/src/wordpress
ln -sf /dev/stderr /var/log/apache2/error.log
ln -sf /dev/stdout /var/log/apache2/access.log`;

const entrypoint = `#!/bin/sh
set -e
[ "$1" = apache2 ] || exec "$@"
[ -e /var/www/html/index.php ] || cp -a /usr/src/wordpress/. /var/www/html
. /etc/apache2/envvars
mkdir -p "$APACHE_RUN_DIR" "$APACHE_LOCK_DIR"
rm -f "$APACHE_PID_FILE"
exec "$@"
`;

export const wordpressImage: DebianImage = {
  name: 'wordpress',
  packages: [
    'wordpress',
    'wordpress-theme-twentytwentyone',
    'apache2',
    'libapache2-mod-php',
    'php-xml',
  ],
  setup,
  entrypoint,
  changes: ['VOLUME /var/www/html', 'EXPOSE 80', 'CMD ["apache2", "-DFOREGROUND"]'],
};
