<?xml version="1.0" encoding="UTF-8"?>
<!-- A 4.9 NameServer. Copied into .cache/peers/namesrv-4.9. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>io.apogee.e2e</groupId>
  <artifactId>namesrv-4.9</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-namesrv</artifactId>
      <version>4.9.7</version>
    </dependency>
  </dependencies>
</project>
