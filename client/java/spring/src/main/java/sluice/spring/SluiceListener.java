package sluice.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import sluice.client.EventKind;

/**
 * Marks a method of a bean that takes one {@link sluice.shop.ShopEvent}, one of its records, or one
 * {@link sluice.client.Event}. An event is acknowledged after the method has returned, and after its
 * {@code @Transactional} has committed. If it throws or crashes, the event comes again, so the method must
 * recognise a repeat by the event's sequence.
 */
@Documented
@Target(ElementType.METHOD)
@Retention(RetentionPolicy.RUNTIME)
public @interface SluiceListener {
    /** The consumer group, or a placeholder such as {@code ${shop.group}}. A missing one is created. */
    String group();

    /** The kinds that the method gets. By default it gets all. */
    EventKind[] kinds() default {};

    /** The number of threads. The events of one product stay in order. */
    int concurrency() default 1;
}
