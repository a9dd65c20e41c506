"""A chat on Django Channels' Redis layers, with one server process for each address in its arguments.

It prints "chatting", and goes on until its input ends, by when the last node has been killed.
"""
import asyncio
import itertools
import os
import sys

from channels_redis.core import RedisChannelLayer
from channels_redis.pubsub import RedisPubSubChannelLayer
from redis import asyncio as redis


async def join(layer):
    channel = await layer.new_channel()
    await layer.group_add("room", channel)
    return layer, channel


async def chat(members, number):
    """Each member gets one message from each, exactly once and in order."""
    for sender, (layer, _) in enumerate(members):
        message = {"type": "chat", "number": number, "sender": sender}
        waiting = asyncio.gather(*(other.receive(channel) for other, channel in members))
        await layer.group_send("room", message)
        got = await waiting
        assert got == [message] * len(members), f"sent {message}, received {got}"


async def broadcast(members, client):
    """Pub/Sub delivers at most once, so the message is repeated until all have it."""
    while (await client.pubsub_numsub("live__group__room"))[0][1] != len(members):
        await asyncio.sleep(0.05)
    message = {"type": "news", "members": len(members)}

    async def hear(layer, channel):
        while await layer.receive(channel) != message:
            pass

    heard = asyncio.gather(*(hear(*member) for member in members))
    while not heard.done():
        await members[0][0].group_send("room", message)
        await asyncio.wait([heard], timeout=0.2)
    await heard


async def main(urls):
    client = redis.from_url(urls[1])
    members = [await join(RedisChannelLayer(hosts=[url], expiry=600)) for url in urls]
    listeners = [await join(RedisPubSubChannelLayer(hosts=[url], prefix="live")) for url in urls]
    await chat(members, 0)
    await broadcast(listeners, client)

    survivors, killed = members[:2], asyncio.ensure_future(asyncio.to_thread(sys.stdin.read))
    print("chatting", flush=True)
    for number in itertools.count(1):
        last = killed.done()
        await chat(survivors, number)
        if last:
            break
    print("the survivors have chatted", flush=True)
    await broadcast(listeners[:2], client)
    print("the survivors have heard the broadcast", flush=True)

    await client.set("other", 1)
    assert await client.keys("asgi*"), "the group and the third member's messages are missing"
    await survivors[1][0].wait_received()
    await survivors[0][0].flush()
    assert (left := await client.keys("asgi*")) == [], f"flush left {left}"
    assert await client.exists("other"), "flush deleted another key"
    # Closing a Pub/Sub layer can hang, also with Redis: if the cancellation of its reader coincides with the
    # reader's timeout, redis-py loses it. asyncio.run would cancel the readers too.
    os._exit(0)


asyncio.run(main(sys.argv[1:]))
