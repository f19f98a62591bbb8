package io.apogee.junit;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Starts a broker on free ports before the tests of a class, and stops it after them. Nested classes share it.
 *
 * <p>Constructors and methods can have a parameter of type {@link EmbeddedApogeeBroker}. In a Spring test the broker is
 * also a bean, and {@code rocketmq.name-server} is its address.
 */
@Documented
@Inherited
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.TYPE)
@ExtendWith(EmbeddedApogeeExtension.class)
public @interface EmbeddedApogee {
    /** Topics to create at the start. Other topics are created when a client first asks for them. */
    String[] topics() default {};

    /** Starts a Raft group of three brokers instead of one broker. Its time cannot be advanced. */
    boolean raft() default false;

    /** Settings as in broker.conf, each as {@code name=value}. An unknown setting fails the test. */
    String[] brokerProperties() default {};
}
