package sluice.client;

/** Processes the events of a consumer group. */
@FunctionalInterface
public interface EventHandler {
    /** Returns when the effect of the event is stored. After an exception, the event comes again. */
    void handle(Event event) throws Exception;
}
