// Outside the timing run, the end-to-end harness lengthens the timeouts of HAProxy, brokers and clients. Benchmarks must
// measure the shipped ones. The harness reads this variable when it is imported, so main.ts imports this module before it.
process.env['APOGEE_TIMING'] = '1'
