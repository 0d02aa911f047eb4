"""Requests of routes, streamed responses and WebSockets. Only agents that use them load these modules.

All of it travels as ordinary messages: src/actors/message/web-headers.ts explains their headers.
"""
