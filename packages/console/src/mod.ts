export { ConsoleApp, type ConsoleDeps, type ConsoleSettings } from './console-app.ts'
export type { ConsoleRequest, ConsoleResponse } from './http/exchange.ts'
