<?xml version="1.0" encoding="UTF-8"?>
<!-- Lists the jars of RocketMQ's proxy, which `.ci/run only rocketmq_proxy` installs for the tests. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>sluice.tests</groupId>
  <artifactId>rocketmq-proxy</artifactId>
  <version>0</version>
  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-proxy</artifactId>
      <version>5.5.1</version>
    </dependency>
  </dependencies>
</project>
