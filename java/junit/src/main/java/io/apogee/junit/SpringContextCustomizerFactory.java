package io.apogee.junit;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.springframework.beans.factory.support.DefaultSingletonBeanRegistry;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.MapPropertySource;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;

/**
 * Gives the Spring context of an annotated class its broker. The addresses are properties of that context, because system
 * properties would reach the classes that run in parallel.
 */
final class SpringContextCustomizerFactory implements ContextCustomizerFactory {
    private static final String NAME = "embeddedApogeeBroker";
    /** The gRPC starter creates a client for each property that is set, so only those already set are overridden. */
    private static final String[] GRPC_PROPERTIES = {
        "rocketmq.producer.endpoints", "rocketmq.simple-consumer.endpoints", "rocketmq.push-consumer.endpoints",
    };

    @Override
    public ContextCustomizer createContextCustomizer(Class<?> testClass, List<ContextConfigurationAttributes> attributes) {
        ClassBroker shared = ClassBroker.of(testClass);
        return shared == null ? null : new Customizer(shared);
    }

    private static final class Customizer implements ContextCustomizer {
        private final ClassBroker shared;

        Customizer(ClassBroker shared) {
            this.shared = shared;
        }

        @Override
        public void customizeContext(ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
            EmbeddedApogeeBroker broker = shared.acquire();
            DefaultSingletonBeanRegistry beans = (DefaultSingletonBeanRegistry) context.getBeanFactory();
            beans.registerSingleton(NAME, broker);
            // Beans are destroyed in reverse order, so the broker outlives the application's clients.
            beans.registerDisposableBean(NAME, shared::release);

            ConfigurableEnvironment environment = context.getEnvironment();
            Map<String, Object> properties = new HashMap<>();
            properties.put("apogee.namesrv-addr", broker.getNamesrvAddr());
            properties.put("apogee.grpc-endpoint", broker.getGrpcEndpoint());
            properties.put("rocketmq.name-server", broker.getNamesrvAddr());
            for (String name : GRPC_PROPERTIES) {
                if (environment.containsProperty(name)) properties.put(name, broker.getGrpcEndpoint());
            }
            environment.getPropertySources().addFirst(new MapPropertySource(NAME, properties));
        }

        /** Spring shares a context between classes whose customizers are equal. */
        @Override
        public boolean equals(Object other) {
            return other instanceof Customizer && ((Customizer) other).shared == shared;
        }

        @Override
        public int hashCode() {
            return shared.hashCode();
        }
    }
}
