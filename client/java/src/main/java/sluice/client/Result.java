package sluice.client;

/** How an attempt ends. */
sealed interface Result permits Reply, Failure {}
