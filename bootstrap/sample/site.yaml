# Sample for `trellis apply -f`: a web page served on every host that has the role `web`.
apiVersion: trellis/v1
roles:
  web: {}
services:
  site:
    role: web
    image: demo/site:1
    count: { perHost: { min: 1, max: 1 } }
    ports: [{ name: http, container: 80, host: 8080, expose: public }]
    health: { http: { port: http, path: / }, interval: 2s, timeout: 1s, retries: 3 }
    resources: { memory: 32Mi }
    stopGrace: 1s
