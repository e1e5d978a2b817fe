# The shipped packages. Each consists of the objects that are named after its service.
apiVersion: trellis/v1

roles:
  data-services: { includes: [postgres, mariadb, mongodb, redis, rabbitmq, memcached] }
  postgres: {}
  mariadb: {}
  mongodb: {}
  redis: {}
  rabbitmq: {}
  memcached: {}

secrets:
  postgres-password: { generate: 32 }
  mariadb-password: { generate: 32 }
  mariadb-root-password: { generate: 32 }
  mongodb-password: { generate: 32 }
  redis-password: { generate: 32 }
  rabbitmq-password: { generate: 32 }

storage:
  postgres: { role: postgres, path: /srv/trellis/postgres, driver: sync, exclusive: true }
  mariadb: { role: mariadb, path: /srv/trellis/mariadb, driver: sync, exclusive: true }
  mongodb: { role: mongodb, path: /srv/trellis/mongodb, driver: sync, exclusive: true }
  redis: { role: redis, path: /srv/trellis/redis, driver: sync, exclusive: true }
  rabbitmq: { role: rabbitmq, path: /srv/trellis/rabbitmq, driver: sync, exclusive: true }

files:
  redis-config:
    template: |
      dir /data
      appendonly yes
      requirepass {{ secret['redis-password'] | json }}
  rabbitmq-config:
    template: |
      default_user = app
      default_pass = {{ secret['rabbitmq-password'] }}

services:
  postgres:
    role: postgres
    image: postgres:17
    follows: postgres
    mounts: { /var/lib/postgresql/data: data }
    ports: [{ name: postgres, container: 5432 }]
    secrets: [postgres-password]
    env: { POSTGRES_USER: app, POSTGRES_PASSWORD_FILE: /run/secrets/postgres-password }
    # The temporary server that initializes the database does not listen on TCP.
    health: { exec: [pg_isready, -h, 127.0.0.1, -U, app], startPeriod: 5m }
    shmSize: 256Mi
    stopSignal: SIGINT
    stopGrace: 1m

  mariadb:
    role: mariadb
    image: mariadb:11.4
    follows: mariadb
    mounts: { /var/lib/mysql: data }
    ports: [{ name: mysql, container: 3306 }]
    secrets: [mariadb-password, mariadb-root-password]
    env:
      MARIADB_DATABASE: app
      MARIADB_USER: app
      MARIADB_PASSWORD_FILE: /run/secrets/mariadb-password
      MARIADB_ROOT_PASSWORD_FILE: /run/secrets/mariadb-root-password
    # The ping succeeds if the server answers, even though it refuses the login.
    health: { exec: [mariadb-admin, ping, -h, 127.0.0.1], startPeriod: 5m }
    stopGrace: 1m

  mongodb:
    role: mongodb
    image: mongo:8.0
    follows: mongodb
    mounts: { /data/db: data, /data/configdb: config }
    ports: [{ name: mongodb, container: 27017 }]
    secrets: [mongodb-password]
    env:
      MONGO_INITDB_ROOT_USERNAME: app
      MONGO_INITDB_ROOT_PASSWORD_FILE: /run/secrets/mongodb-password
    health: { tcp: mongodb, startPeriod: 5m }
    stopGrace: 1m

  redis:
    role: redis
    image: redis:7.4
    command: [redis-server, /etc/redis.conf]
    follows: redis
    mounts: { /data: data }
    ports: [{ name: redis, container: 6379 }]
    files: [{ file: redis-config, mount: /etc/redis.conf }]
    health: { tcp: redis, startPeriod: 1m }
    stopGrace: 1m

  rabbitmq:
    role: rabbitmq
    image: rabbitmq:4.1
    follows: rabbitmq
    mounts: { /var/lib/rabbitmq: data }
    ports: [{ name: amqp, container: 5672 }]
    # RabbitMQ finds its data by the node name, so that must be the same on every host.
    env: { RABBITMQ_NODENAME: rabbit@localhost }
    files: [{ file: rabbitmq-config, mount: /etc/rabbitmq/conf.d/20-user.conf }]
    health: { tcp: amqp, startPeriod: 5m }
    stopGrace: 1m

  memcached:
    role: memcached
    image: memcached:1.6
    ports: [{ name: memcached, container: 11211 }]
    health: { tcp: memcached }
