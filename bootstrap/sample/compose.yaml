# Sample for the README: a web page that gets a visitor count from a second service. It also runs with `docker compose`.
services:
  site:
    image: demo/site:1
    command: httpd -f -vv -p 80 -h /www
    init: true # as PID 1, httpd would ignore SIGTERM and be killed after 10 s
    ports: ['8080:80']
    environment: { GREETING: Hello }
    volumes: ['./site:/www:ro']
    depends_on: [store]
    restart: unless-stopped
  store:
    image: demo/site:1
    command: httpd -f -p 5432 -h /www
    init: true
    volumes: ['./store:/www:ro', 'visitors:/data']
    restart: unless-stopped
volumes:
  visitors:
