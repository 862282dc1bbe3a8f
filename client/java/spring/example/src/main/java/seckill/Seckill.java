package seckill;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;

/** The classic flash-sale service. With the profile {@code redis}, it uses Redis and Lua instead. */
@SpringBootApplication
public class Seckill {
    public static void main(String[] settings) {
        SpringApplication.run(Seckill.class, settings);
    }
}
