/**
 * Wiring: creates the parts of a node, connects them, and starts and stops them in order.
 *
 * May use all folders except commands.
 */
export { faultPoint } from "./fault-point.ts";
export { type RunningServer, startServer } from "./server.ts";
export { feedWatchdog, notifyServiceManager, withoutStartTimeout } from "./service-manager.ts";
