sluice:
  nodes: http://127.0.0.1:7380
  timeout: 3s
seckill:
  name-server: 127.0.0.1:9876
  topic: sluice
  requests-per-second: 100000
spring:
  datasource:
    url: jdbc:mysql://127.0.0.1:3306/shop?user=shop
  sql.init.mode: always
