// For other packages of Apogee that use the client's connections. These names are not part of the public API.
export { type ClientInstance, createClient } from './remote/client.ts'
