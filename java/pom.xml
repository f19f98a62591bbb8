<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>io.apogee</groupId>
  <artifactId>apogee-java</artifactId>
  <version>0.10.0</version>
  <packaging>pom</packaging>
  <description>Builds the JUnit library and its server. Run `npm run build:java` first.</description>
  <modules>
    <module>server</module>
    <module>junit</module>
  </modules>
</project>
