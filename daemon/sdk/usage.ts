/** The usage of CPU, memory and disks. */
export type { Metric, MetricSample } from '../api/metrics.ts';
export { ContainerUsages } from '../load/container-usage.ts';
export { failedOver } from '../load/failovers.ts';
export { freeBytes } from '../load/free-bytes.ts';
export { readHostUsage, type HostUsage } from '../load/host-usage.ts';
export { metricsKey, type MetricsService } from '../load/metrics-service.ts';
export { sum, usageNames, type Usage } from '../load/usage.ts';
