/** The usage of CPU, memory and disks. */
export type { Metric, MetricSample } from '../health/load/prometheus.ts';
export { ContainerUsages } from '../health/load/container-usage.ts';
export { failedOver } from '../health/load/failovers.ts';
export { freeBytes } from '../health/load/free-bytes.ts';
export { readHostUsage, type HostUsage } from '../health/load/host-usage.ts';
export { metricsKey, type MetricsService } from '../health/load/metrics-service.ts';
export { sum, usageNames, type Usage } from '../answers/usage.ts';
