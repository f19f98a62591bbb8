package io.apogee.junit;

import java.lang.annotation.Annotation;
import java.lang.reflect.Modifier;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** The broker of one annotated test class. JUnit and Spring share it, and it runs while either of them uses it. */
final class ClassBroker {
    private static final Map<Class<?>, ClassBroker> BY_OWNER = new ConcurrentHashMap<>();

    private final Class<?> owner;
    private final EmbeddedApogee annotation;
    private EmbeddedApogeeBroker broker;
    private int users;

    private ClassBroker(Class<?> owner, EmbeddedApogee annotation) {
        this.owner = owner;
        this.annotation = annotation;
    }

    /** Returns the same object for a class and its inner classes, or null if none of them is annotated. */
    static ClassBroker of(Class<?> testClass) {
        EmbeddedApogee annotation = find(testClass, new HashSet<>());
        if (annotation != null) return BY_OWNER.computeIfAbsent(testClass, owner -> new ClassBroker(owner, annotation));
        boolean isInner = testClass.isMemberClass() && !Modifier.isStatic(testClass.getModifiers());
        return isInner ? of(testClass.getEnclosingClass()) : null;
    }

    boolean belongsTo(Class<?> testClass) {
        return owner == testClass;
    }

    synchronized EmbeddedApogeeBroker acquire() {
        if (users == 0) broker = start();
        users++;
        return broker;
    }

    synchronized void release() {
        if (--users > 0) return;
        broker.close();
        broker = null;
    }

    private EmbeddedApogeeBroker start() {
        EmbeddedApogeeBroker.Builder builder =
            EmbeddedApogeeBroker.builder().topics(annotation.topics()).raft(annotation.raft());
        for (String property : annotation.brokerProperties()) {
            String[] nameAndValue = property.split("=", 2);
            if (nameAndValue.length < 2) {
                throw new IllegalArgumentException("brokerProperties: \"" + property + "\" must have the form name=value");
            }
            builder.brokerProperty(nameAndValue[0].trim(), nameAndValue[1].trim());
        }
        return builder.start();
    }

    /** Searches where JUnit finds extensions: on the type, its annotations, its interfaces and its superclasses. */
    private static EmbeddedApogee find(Class<?> type, Set<Class<?>> visited) {
        if (type == null || !visited.add(type)) return null;
        EmbeddedApogee found = type.getDeclaredAnnotation(EmbeddedApogee.class);
        for (Annotation annotation : type.getDeclaredAnnotations()) {
            if (found == null) found = find(annotation.annotationType(), visited);
        }
        for (Class<?> implemented : type.getInterfaces()) {
            if (found == null) found = find(implemented, visited);
        }
        return found != null ? found : find(type.getSuperclass(), visited);
    }
}
