/** Returns the code with which each client signs as this user. The password is a variable, so it is shown only once. */
export function clientLines(user: string): string[] {
  const name = JSON.stringify(user)
  return [
    'Java (rocketmq-client), for the constructor of a producer or consumer:',
    `  new AclClientRPCHook(new SessionCredentials(${name}, password))`,
    'Java (rocketmq-client-java, gRPC), on ClientConfiguration.newBuilder():',
    `  .setCredentialProvider(new StaticSessionCredentialsProvider(${name}, password))`,
    'Go (rocketmq-client-go); consumers have consumer.WithCredentials:',
    `  producer.WithCredentials(primitive.Credentials{AccessKey: ${name}, SecretKey: password})`,
    'Go (rocketmq-clients, gRPC), in its Config:',
    `  Credentials: &credentials.SessionCredentials{AccessKey: ${name}, AccessSecret: password},`,
    "Node.js (Apogee's client), in the options of new RocketMQ():",
    `  credentials: { accessKey: ${name}, secretKey: password },`,
    'Node.js (rocketmq-client-nodejs, gRPC), in the options of a producer or consumer:',
    `  sessionCredentials: { accessKey: ${name}, accessSecret: password },`,
  ]
}
