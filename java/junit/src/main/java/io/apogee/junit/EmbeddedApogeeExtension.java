package io.apogee.junit;

import java.lang.reflect.AnnotatedElement;
import java.util.Arrays;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;

/** Runs the broker of {@link EmbeddedApogee} under JUnit 5, and injects it into parameters. */
final class EmbeddedApogeeExtension implements BeforeAllCallback, ParameterResolver {
    private static final ExtensionContext.Namespace NAMESPACE = ExtensionContext.Namespace.create(ClassBroker.class);

    @Override
    public void beforeAll(ExtensionContext context) {
        brokerOf(context);
    }

    /** Leaves autowired parameters to Spring, because JUnit rejects a parameter that two extensions support. */
    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == EmbeddedApogeeBroker.class
            && !isAutowired(parameter.getParameter())
            && !isAutowired(parameter.getDeclaringExecutable());
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        return brokerOf(context);
    }

    private static boolean isAutowired(AnnotatedElement element) {
        return Arrays.stream(element.getAnnotations())
            .anyMatch(annotation -> annotation.annotationType().getSimpleName().equals("Autowired"));
    }

    private static EmbeddedApogeeBroker brokerOf(ExtensionContext context) {
        // An inner class can be inherited from a base class, so search JUnit's parent contexts, not the declaring class.
        ClassBroker shared = null;
        for (ExtensionContext at = context; shared == null; at = at.getParent().get()) {
            shared = ClassBroker.of(at.getRequiredTestClass());
        }
        return context.getStore(NAMESPACE).getOrComputeIfAbsent(shared, Use::new, Use.class).broker;
    }

    /** JUnit closes it after the class. Versions before 5.13 need CloseableResource, and later ones AutoCloseable. */
    private static final class Use implements ExtensionContext.Store.CloseableResource, AutoCloseable {
        private final ClassBroker shared;
        private final EmbeddedApogeeBroker broker;

        Use(ClassBroker shared) {
            this.shared = shared;
            this.broker = shared.acquire();
        }

        @Override
        public void close() {
            shared.release();
        }
    }
}
