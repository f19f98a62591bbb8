package io.apogee.junit;

import org.springframework.test.annotation.DirtiesContext.HierarchyMode;
import org.springframework.test.context.TestContext;
import org.springframework.test.context.support.AbstractTestExecutionListener;

/** Closes the context of an annotated class. No other class can reuse it, and Spring's cache would keep its broker running. */
final class SpringContextCloser extends AbstractTestExecutionListener {
    /** Listeners with a low order are the last to run after a class. */
    @Override
    public int getOrder() {
        return 0;
    }

    @Override
    public void afterTestClass(TestContext context) {
        ClassBroker shared = ClassBroker.of(context.getTestClass());
        if (shared != null && shared.belongsTo(context.getTestClass())) {
            context.markApplicationContextDirty(HierarchyMode.EXHAUSTIVE);
        }
    }
}
