const services = ['postgres', 'mariadb', 'mongodb', 'redis', 'rabbitmq', 'memcached'];
export const shippedNames: readonly string[] = [...services, 'data-services'];
