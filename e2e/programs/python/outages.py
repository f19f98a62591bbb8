"""Programs that need their own cluster."""
from app import App


def failBacklog(app: App):
    app.operator("group", app.name("billing"), "concurrent")
    app.operator("retryTopic", app.name("billing"))
    inbox = app.consume("billing", app.operator("backlog"), fails=lambda _: True).wait(3)
    app.observe("attempts", [f"{one.body} {one.reconsume_times}" for one in inbox.messages])
